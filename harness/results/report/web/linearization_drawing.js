"use strict";
/* Draws the part of a layout that is in view: a lane for each process, the faults behind them, the order through the
   operations, and the state after each step. */

const MARGIN = 104,
  LANE = 35,
  BAR_HEIGHT = 19,
  FAULT_ROW = 16;
/** With more processes, only those in view have a lane. Jepsen takes a new process after each timeout. */
const MOST_FIXED_LANES = 12;
/** Of the indeterminate operations that cannot help, only the last few reach into the picture. The table has all. */
const MOST_OLD_BARS = 3;
const byNumber = new Intl.Collator("en", {numeric: true}).compare;

/** Create an SVG element. Its content is text or other elements, and is never parsed as markup. */
function shape(tag, attributes, ...content) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...content);
  return made;
}

/** Shorten a text in its middle, because values often differ only at their ends. */
function fitted(text, width) {
  const letters = Math.floor((width - 8) / LETTER);
  if (text.length <= letters) return text;
  return letters < 4 ? "" : `${text.slice(0, (letters - 1) >> 1)}…${text.slice(-(letters >> 1))}`;
}

/** Draw a map of the whole layout: where its faults, its indeterminate operations and its violation are. */
function drawOverview(canvas, layout) {
  canvas.width = canvas.clientWidth;
  const context = canvas.getContext("2d"),
    scale = canvas.width / layout.width;
  const mark = (spans, colour, top, height) => {
    context.fillStyle = getComputedStyle(canvas).getPropertyValue(colour);
    for (const {left, right} of spans)
      context.fillRect(left * scale, top, Math.max((Math.min(right, layout.width) - left) * scale, 2), height);
  };
  const indeterminate = layout.bars.filter(bar => bar.outcome === "info");
  mark(layout.faults, "--fault", 0, 3);
  mark(indeterminate, "--info", 4, 3);
  mark(layout.failing ? [layout.failing] : [], "--broken", 8, 6);
}

class Drawing {
  /** view: {left, zoom, selected}. times: the text of each rank. pointed: gets a bar, and whether it was clicked. */
  constructor(svg, layout, view, times, pointed) {
    Object.assign(this, {svg, layout, view, times, pointed, width: svg.clientWidth});
    this.right = view.left + (this.width - MARGIN) / view.zoom;
    const isInView = span => span.right >= view.left && span.left <= this.right;
    const old = layout.remaining.filter(bar => bar.ret === null && bar.left < view.left && bar !== view.selected);
    const hidden = new Set(old.sort((one, other) => other.call - one.call).slice(MOST_OLD_BARS));
    this.bars = layout.bars.filter(bar => isInView(bar) && !hidden.has(bar));
    this.faults = layout.faults.filter(isInView);
    layout.processes ??= new Set(layout.bars.map(bar => bar.lane));
    const processes =
      layout.processes.size <= MOST_FIXED_LANES ? layout.processes : new Set(this.bars.map(bar => bar.lane));
    this.faultRows = Math.min(layout.faults.length, 2);
    this.stateTop = 22 + this.faultRows * FAULT_ROW;
    const top = this.stateTop + (layout.initial === null ? 0 : LANE);
    this.lanes = new Map([...processes].sort(byNumber).map((process, lane) => [process, top + lane * LANE]));
    // The picture never shrinks while it is moved, so that the slider stays under the pointer.
    this.height = layout.height = Math.max(layout.height ?? 0, top + this.lanes.size * LANE);
  }

  x(position) {
    return MARGIN + (position - this.view.left) * this.view.zoom;
  }

  /** The height of a step's point: on the lower edge of its bar, where it hides no text. */
  y(bar) {
    return (this.lanes.get(bar.lane) ?? this.stateTop) + BAR_HEIGHT;
  }

  draw() {
    const {steps} = this.layout;
    const inView = steps.slice(Math.max(firstFrom(steps, this.view.left) - 1, 0), firstFrom(steps, this.right) + 1);
    const inLanes = inView.filter(step => this.lanes.has(step.bar.lane));
    this.svg.setAttribute("height", this.height);
    this.svg.replaceChildren(
      ...this.faultShapes(),
      ...this.axis(),
      ...this.states(inView),
      ...this.links(inLanes),
      ...this.bars.map(bar => this.bar(bar)),
      ...inLanes.map(step => shape("circle", {class: "point", cx: this.x(step.x), cy: this.y(step.bar), r: 3})),
      ...this.bars.filter(bar => bar.reason).map(bar => this.reason(bar)),
      ...this.margin(),
    );
  }

  /** A rectangle whose text stays in view. */
  box(kind, from, to, y, text) {
    const x = Math.max(this.x(from), MARGIN - 4),
      width = Math.max(Math.min(this.x(to), this.width + 4) - x, 0);
    return shape(
      "g",
      {class: kind},
      shape("title", {}, text),
      shape("rect", {x, y, width, height: BAR_HEIGHT, rx: 3}),
      shape("text", {x: x + 6, y: y + 13}, fitted(text, width)),
    );
  }

  bar(bar) {
    const kinds = {
      ordered: bar.step,
      blocked: bar.reason,
      failing: bar === this.layout.failing,
      related: bar.isRelated,
      selected: bar === this.view.selected,
    };
    const kind = ["bar", bar.outcome, ...Object.keys(kinds).filter(name => kinds[name])].join(" ");
    const box = this.box(kind, bar.left, bar.right, this.lanes.get(bar.lane), bar.label);
    box.addEventListener("pointerenter", () => this.pointed(bar, false));
    box.addEventListener("pointerdown", () => this.pointed(bar, true));
    return box;
  }

  faultShapes() {
    const starts = this.faults.map(fault => Math.max(this.x(fault.left), MARGIN - 2));
    const bands = this.faults.map((fault, number) => {
      const x = starts[number],
        width = Math.min(this.x(fault.right), this.width) - x;
      return shape(
        "g",
        {class: "fault"},
        shape("title", {}, fault.text),
        shape("rect", {x, y: 18, width, height: this.height}),
        shape("line", {x1: x, x2: x, y1: 18, y2: this.height}),
      );
    });
    const labels = this.faults.map((fault, number) => {
      const room = (starts[number + this.faultRows] ?? this.width) - starts[number];
      return shape("text", {x: starts[number] + 6, y: 31 + (number % 2) * FAULT_ROW}, fitted(fault.text, room));
    });
    return [...bands, ...labels];
  }

  axis() {
    const {ticks} = this.layout,
      shapes = [];
    for (let tick = ticks[firstFrom(ticks, this.view.left)]; tick && tick.x < this.right;) {
      const x = this.x(tick.x),
        text = this.times[tick.rank];
      if (x + textWidth(text) > this.width) break;
      shapes.push(shape("line", {class: "rule", x1: x, x2: x, y1: 2, y2: 18}));
      shapes.push(shape("text", {class: "faint", x: x + 3, y: 12}, text));
      tick = ticks[firstFrom(ticks, tick.x + (textWidth(text) + 3 * GAP) / this.view.zoom)];
    }
    return shapes;
  }

  states(inView) {
    const {steps, initial, deadEnd, width} = this.layout;
    if (initial === null) return [];
    const endOf = number => steps[number]?.x ?? deadEnd ?? width;
    return [
      this.box("state", 0, endOf(0), this.stateTop, initial),
      ...inView.flatMap(({x, number, state, bar}) => [
        shape("line", {class: "rule", x1: this.x(x), x2: this.x(x), y1: this.stateTop, y2: this.y(bar)}),
        this.box(bar === this.view.selected ? "state ordered" : "state", x, endOf(number + 1), this.stateTop, state),
      ]),
    ];
  }

  link(kind, step, x2, y2) {
    return shape("line", {class: kind, x1: this.x(step.x), y1: this.y(step.bar), x2, y2});
  }

  /** The lines between the steps, and a dashed one from the last step to each operation that cannot follow it. */
  links(steps) {
    const last = this.layout.steps.at(-1),
      blocked = this.bars.filter(bar => last && bar.reason && bar.ret !== null);
    return [
      ...steps.slice(1).map((step, before) => this.link("link", steps[before], this.x(step.x), this.y(step.bar))),
      ...blocked.map(bar => this.link("refused", last, this.x(this.layout.deadEnd), this.y(bar))),
    ];
  }

  reason(bar) {
    const x = this.x(this.layout.deadEnd) - 4;
    return shape("text", {class: "reason", x, y: this.y(bar) + 12}, fitted(`✕ ${bar.reason}`, this.width - x));
  }

  margin() {
    const label = (text, top) => shape("text", {class: "faint", x: 0, y: top + 13}, fitted(text, MARGIN));
    return [
      shape("rect", {class: "margin", width: MARGIN, height: this.height}),
      label(this.faultRows ? "faults" : "", 18),
      label(this.layout.initial === null ? "" : "state", this.stateTop),
      ...[...this.lanes].map(([lane, top]) => label(lane.split("\n")[0].replace(/^\d+$/, "process $&"), top)),
    ];
  }
}
