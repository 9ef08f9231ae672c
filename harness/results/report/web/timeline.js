"use strict";
/* The timeline: rows under one time axis, panned and zoomed; marks on the events that explain a violation. */

const LABELS = window.innerWidth < 700 ? 104 : 166,
  AXIS = 22,
  GAP = 10,
  NEAR = 9,
  /** With fewer operations, charts of their rate and latency would show nothing. */
  CHARTED = 50;

class Timeline {
  /** picture: the unpacked data. chosen(position) is called on a click, hovered(text) when the mouse moves, and
      arranged(timeline) when the rows change, and moved() when the view does. */
  constructor(canvas, picture, {chosen, hovered, arranged, moved}) {
    Object.assign(this, {canvas, picture, chosen, hovered, arranged});
    this.context = canvas.getContext("2d");
    this.events = picture.events;
    this.end = picture.end_us * 1.01 || 1;
    // The limit of zooming: microseconds, or the same fraction of a history with another unit.
    this.grain = clock.own ? this.end / 5000 : 1;
    this.violation = null;
    this.showsAllLanes = false;
    this.showsAllMessages = false;
    this.selected = null;
    this.found = [];
    this.order = 0;
    this.filter = {node: "", partition: "", client: ""};
    this.zoom = d3
      .zoom()
      .scaleExtent([1, Math.max(this.end / (20 * this.grain), 1)])
      .filter(event => (event.type === "wheel" ? event.ctrlKey || event.metaKey : !event.button))
      .on("zoom", ({transform}) => {
        this.transform = transform;
        this.ask();
        moved();
      });
    this.transform = d3.zoomIdentity;
    this.selection = d3.select(canvas).call(this.zoom).on("dblclick.zoom", null);
    this.listeners = new AbortController();
    const listen = (target, type, heard) =>
      target.addEventListener(type, heard, {signal: this.listeners.signal, passive: true});
    listen(canvas, "click", event => this.click(event));
    listen(canvas, "mousemove", event => this.hover(event));
    listen(canvas, "mouseleave", () => this.hovered(null));
    listen(window, "scroll", () => this.ask());
    this.observer = new ResizeObserver(() => this.resize());
    this.observer.observe(canvas.parentElement);
    this.arrange();
  }

  close() {
    this.listeners.abort();
    this.observer.disconnect();
    this.selection.on(".zoom", null);
  }

  /** Return the groups of rows that pass the filters. Unless all are asked for, only those of the violation. */
  groups() {
    const {picture, filter, violation} = this,
      steps = violation?.steps || [];
    const isFolded =
      violation?.nodes !== undefined && !this.showsAllLanes && Object.values(filter).every(each => each === "");
    const kept = (name, value, matters) => (isFolded ? matters : filter[name] === "" || filter[name] === String(value));
    const hidesCluster = isFolded && violation.is_cluster_healthy;
    const isAbout = lane => !hidesCluster && violation?.partitions?.includes(lane.key);
    const replicas = picture.partitions.filter(isAbout).flatMap(lane => lane.replicas);
    const involved = [
      ...(violation?.nodes || []),
      ...steps.flatMap(step => [step.node, step.message?.[0], step.message?.[2]]),
    ];
    const leads = lane => lane.epoch !== "ZooKeeper epoch" && lane.roles.some(each => each[2] === "leads");
    const matters = lane =>
      replicas.includes(lane.node)
        ? lane.epoch && leads(lane)
        : involved.includes(lane.node) ||
          (!replicas.length && !violation?.key && (leads(lane) || lane.epoch === "quorum epoch"));
    const marked = [...(violation?.events || []), ...steps.flatMap(step => step.events)];
    const hasStep = lane => marked.some(position => this.events[position][NODE] === lane.node);
    const nodes = picture.nodes.filter(lane => kept("node", lane.node, hidesCluster ? hasStep(lane) : matters(lane)));
    const operations = picture.operations.filter(each => isFolded || kept("client", each[0]));
    const byClient = new Map(picture.clients.map(([client]) => [client, []]));
    for (const each of operations) byClient.get(each[0]).push(each);
    const clients = picture.clients.filter(([client]) => {
      const own = byClient.get(client);
      const acts = involved.includes(picture.client_nodes?.[client] ?? NaN);
      return (
        own.length && (!isFolded || acts || own.some(each => marked.includes(each[1]) || marked.includes(each[2])))
      );
    });
    const partitions = picture.partitions.filter(lane => kept("partition", lane.key, isAbout(lane)));
    const rowsOf = lanes => lanes.map(lane => partitionRows(lane, picture.nodes));
    return [
      faultRows(picture.faults),
      ...rowsOf(partitions.filter(isAbout)),
      [
        ...nodes.map(lane => new NodeRow(lane)),
        ...(hidesCluster || (isFolded && replicas.length) ? [] : outageRows(picture.no_controller || [], "unavailable")),
      ],
      ...rowsOf(partitions.filter(lane => !isAbout(lane))),
      clients.map(([client, name]) => new ClientRow(name, byClient.get(client), this.events, picture, client)),
      outputRows(picture.output || []),
      isFolded || operations.length < CHARTED
        ? []
        : [new RateRow(operations, this.events), new LatencyRow(operations, this.events)],
    ].filter(group => group.length);
  }

  /** Build the rows, and find the place of each event and badge. */
  arrange() {
    const groups = this.groups();
    this.rows = groups.flat();
    this.places = new Map();
    for (const row of this.rows) {
      if (row instanceof NodeRow) this.places.set(`node ${row.lane.node}`, row);
      if (row instanceof ReplicaRow) this.places.set(`replica ${row.node} ${row.lane.key}`, row);
      if (row instanceof ClientRow && row.node !== undefined) this.places.set(`node ${row.node}`, row);
      if (row instanceof ClientRow)
        for (const position of row.operations.flatMap(each => each.slice(1))) this.places.set(position, row);
      if (row instanceof SpanRow) for (const each of row.spans) this.places.set(each[3], row);
    }
    const {violation} = this,
      last = violation?.events.at(-1);
    const steps = (violation?.steps || []).map((step, place) => ({
      ...step,
      mark: `${place + 1}`,
      row: this.rowOfStep(step),
    }));
    const broken = violation && {
      mark: "!",
      time_us: violation.time_us,
      row: (last !== undefined && this.rowOf(last)) || this.rowOfNode(violation.node) || this.rows[0],
    };
    this.badges = [...steps, broken].filter(each => each?.row).reverse();
    let top = AXIS + 6;
    for (const group of groups) {
      for (const row of group) {
        row.top = top + (this.badges.some(each => each.row === row) ? GUTTER : 0);
        top = row.top + row.height;
      }
      top += GAP;
    }
    this.height = top;
    this.resize();
    this.arranged(this);
  }

  resize() {
    const width = this.printing || this.canvas.parentElement.clientWidth,
      ratio = this.printing ? 2 : window.devicePixelRatio || 1;
    const shown = this.scale ? [this.view().from, this.view().to] : null;
    this.width = width;
    this.canvas.width = width * ratio;
    this.canvas.height = this.height * ratio;
    this.canvas.style.height = `${this.height}px`;
    this.ratio = ratio;
    this.scale = d3.scaleLinear([0, this.end], [LABELS, width - 8]);
    this.zoom
      .extent([
        [LABELS, 0],
        [width - 8, this.height],
      ])
      .translateExtent([
        [LABELS, 0],
        [width - 8, this.height],
      ]);
    this.paint = new Paint(this.context);
    if (shown) this.show(...shown);
    if (this.printing) this.draw();
  }

  /** Show the run from one time to another. */
  show(from, to) {
    const least = this.end / this.zoom.scaleExtent()[1],
      room = Math.max(to - from, least);
    const scale = this.end / room;
    this.selection.call(
      this.zoom.transform,
      d3.zoomIdentity.translate(LABELS - scale * this.scale(Math.max(from, 0)), 0).scale(scale),
    );
  }

  /** Show all that explains the violation; without one, the whole run. */
  showViolation(violation = this.violation) {
    if (violation !== this.violation) {
      this.order = 0;
      this.violation = violation;
      this.arrange();
    }
    if (!violation) return this.show(0, this.end);
    const times = violation.steps.map(step => step.time_us);
    const from = Math.min(violation.time_us, ...times, ...(violation.span || [])),
      last = Math.max(from, ...times, ...(violation.span || []));
    // After a long wait for a deadline, the steps get the room, and the violation's badge points off the edge.
    const isFar = last > from && violation.time_us - last > 1.5 * (last - from),
      to = isFar ? last + 0.15 * (last - from) : Math.max(violation.time_us, last);
    const margin = Math.max((to - from) * 0.12, 500 * this.grain);
    return this.show(from - margin / 2, to + margin);
  }

  /** Zoom to the violation and the last steps before it. */
  showMoment() {
    if (!this.violation) return;
    const time = this.violation.time_us,
      past = this.violation.steps.map(step => step.time_us);
    const near = past.filter(each => each < time && time - each < this.end / 500);
    const before = Math.max(time - Math.min(time, ...near), 1000 * this.grain);
    this.show(time - before * 1.3, time + before * 0.5);
  }

  pan(share) {
    const {from, to} = this.view();
    const by = Math.max(-from, Math.min((to - from) * share, this.end - to));
    this.show(from + by, to + by);
  }

  closer(factor) {
    this.selection.call(this.zoom.scaleBy, factor);
  }

  /** Mark an event, and bring it into view. */
  select(position, moves = true) {
    this.selected = position;
    if (position !== null && moves) this.reveal(this.events[position][TIME], this.rowOf(position));
    this.ask();
  }

  /** Bring a time and a row into view. In a narrow window, the details cover the lower part. */
  reveal(time, row) {
    const {from, to} = this.view();
    if (time < from || time > to) this.show(time - (to - from) / 2, time + (to - from) / 2);
    const y = this.canvas.getBoundingClientRect().top + (row?.top ?? AXIS);
    if (y < 40 || y > window.innerHeight / 2) window.scrollBy({top: y - window.innerHeight / 3});
  }

  view() {
    const x = this.transform.rescaleX(this.scale),
      [from, to] = x.domain();
    return {context: this.context, paint: this.paint, x, from, to, left: LABELS, right: this.width - 8, texts: []};
  }

  /** Return the row of an event, if it is shown. */
  rowOf(position) {
    const event = this.events[position],
      key = String(event[KEY] || "").split("/")[0];
    return this.places.get(position) || this.places.get(`replica ${event[NODE]} ${key}`) || this.rowOfNode(event[NODE]);
  }

  /** Return a node's own row, or else that of its first replica. */
  rowOfNode(node) {
    return this.places.get(`node ${node}`) || this.rows.find(row => row instanceof ReplicaRow && row.node === node);
  }

  rowOfStep(step) {
    return (step.events.length ? this.rowOf(step.events.at(-1)) : this.rowOfNode(step.node)) || this.rows[0];
  }

  ask() {
    if (!this.asked)
      this.asked = requestAnimationFrame(() => {
        this.asked = 0;
        this.draw();
      });
  }

  draw() {
    const {context, paint} = this,
      view = this.view();
    const above = this.printing ? 0 : Math.max(0, -this.canvas.getBoundingClientRect().top);
    const below = this.printing ? this.height : above + window.innerHeight;
    context.setTransform(this.ratio, 0, 0, this.ratio, 0, 0);
    context.clearRect(0, 0, this.width, this.height);
    context.font = "12px system-ui, sans-serif";
    context.textBaseline = "middle";
    drawSearch(this, view);
    for (const row of this.rows) {
      if (row.top > below || row.top + row.height < above) continue;
      context.fillStyle = paint.ink;
      context.textAlign = "left";
      context.save();
      if (row.isHeading) context.font = "bold 12px system-ui, sans-serif";
      context.fillText(shortened(context, row.label, LABELS - 12), 0, row.top + Math.min(row.height, BAR) / 2);
      context.restore();
      row.draw(view, row.top);
    }
    context.save();
    context.beginPath();
    context.rect(LABELS - 9, 0, this.width, this.height);
    context.clip();
    drawArrows(this, view);
    if (this.violation && this.violation.orders) drawOrder(this, view, this.violation.orders[this.order]);
    drawViolation(this, view);
    drawSelected(this, view);
    drawTexts(view);
    context.restore();
    this.drawAxis(view, above);
  }

  drawAxis(view, top) {
    const {context, paint} = this,
      ticks = view.x.ticks(Math.max(2, Math.floor((this.width - LABELS) / 110)));
    context.fillStyle = paint.paper;
    context.fillRect(0, top, this.width, AXIS);
    context.fillStyle = paint.line;
    context.fillRect(LABELS, top + AXIS - 1, this.width - LABELS, 1);
    context.fillStyle = paint.faint;
    context.textAlign = "center";
    const step = ticks.length > 1 ? ticks[1] - ticks[0] : 1;
    for (const tick of ticks) {
      context.fillText(
        seconds(tick, step),
        Math.min(Math.max(view.x(tick), LABELS + 20), this.width - 34),
        top + AXIS / 2 - 1,
      );
      context.fillRect(view.x(tick), top + AXIS - 5, 1, 5);
    }
    context.textAlign = "left";
  }

  /** Return the event nearest to a point. Causes of the violation are preferred. */
  eventAt(x, y) {
    const view = this.view(),
      time = view.x.invert(x),
      near = view.x.invert(x + NEAR) - time;
    const marked = new Set(this.violation?.steps.flatMap(step => step.events));
    const row = this.rows.find(each => each.top - GUTTER <= y && y < each.top + each.height);
    let best = null,
      least = Infinity;
    for (
      let place = firstFrom(this.events, time - near);
      place < this.events.length && this.events[place][TIME] <= time + near;
      place++
    ) {
      if (!row || this.rowOf(place) !== row) continue;
      const distance = Math.abs(view.x(this.events[place][TIME]) - x) - (marked.has(place) ? 100 : 0);
      if (distance < least) [best, least] = [place, distance];
    }
    return best ?? (row?.spans && during(row.spans, time)[0]?.[3]) ?? null;
  }

  click(event) {
    const position = this.eventAt(event.offsetX, event.offsetY);
    if (position !== null) this.chosen(position);
    else this.rowAt(event.offsetY)?.writeAround?.(this.view().x.invert(event.offsetX));
  }

  rowAt(y) {
    return this.rows.find(each => each.top <= y && y < each.top + each.height);
  }

  hover(event) {
    const row = this.rowAt(event.offsetY);
    const time = this.view().x.invert(event.offsetX);
    this.hovered(row && event.offsetX > LABELS ? `${seconds(time)}  ${row.label}  ${row.describe(time)}` : null);
  }
}

/** The first event at or after a time. */
function firstFrom(events, time) {
  let low = 0,
    high = events.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (events[middle][TIME] < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

function shortened(context, text, width) {
  let shown = text;
  while (shown.length > 3 && context.measureText(shown).width > width) shown = `${shown.slice(0, -2)}…`;
  return shown;
}
