"use strict";
/* The rows of the timeline, and how each is drawn.
   A row has a height, a label, and draw(view, top): view.x(time_us) is the place of a time, view.from and view.to
   are the times shown. describe(time_us) returns the text for the row at that time. uses: its entries in the legend.
   The badges of steps have a gutter of their own above a row, and texts are drawn last, so nothing covers a text. */

const MAX_FAULT_ROWS = 6,
  GUTTER = 19,
  BAR = 18;

/** Yield the [from, to] spans in view, each with its left edge and width. Thin spans that touch are merged. */
function* visible(spans, view) {
  let drawn = -1;
  for (const each of spans) {
    if (each[1] < view.from || each[0] > view.to) continue;
    const left = Math.max(view.x(each[0]), view.left),
      // A span that never ends has Infinity as its end, which a scale cannot map.
      right = Math.min(Math.max(view.x(Math.min(each[1], view.to)), left + 1), view.right);
    if (right - left <= 1 && left < drawn) continue;
    drawn = left + 1;
    yield [each, left, right - left];
  }
}

/** Write the first of the texts that fits, on top of everything else. Return whether one did. */
function written(view, texts, left, width, middle, ground, colour = view.paint.ink) {
  const text = width < 12 ? undefined : texts.find(each => view.context.measureText(each).width <= width - 8);
  if (text !== undefined) view.texts.push({text, left: left + 4, middle, ground, colour});
  return text !== undefined;
}

/** Draw the bar of a role: "leads", "follows", "elects", "outside", "unknown" or "runs". */
function drawRole(view, role, texts, left, top, width) {
  const {context, paint} = view,
    ground = {leads: paint.leads, outside: paint.line, runs: paint.panel, unknown: paint.paper}[role] || paint.follows;
  const texture = {elects: ["paused", paint.leads], unknown: ["info", paint.line]}[role];
  for (const style of [ground, ...(texture ? [paint.texture(...texture)] : [])]) {
    context.fillStyle = style;
    context.fillRect(left, top, width > 4 ? width - 1.5 : width, BAR);
  }
  written(view, texts, left, width, top + BAR / 2, ground, role === "leads" ? paint.paper : paint.ink);
}

/** Draw a node's faults in a strip below its bar, and write "down" where it has no bar. */
function drawConditions(view, conditions, top) {
  const {context, paint} = view;
  for (const [[, , state], left, width] of visible(conditions, view)) {
    context.fillStyle = state === "down" ? paint.paper : paint.texture(state);
    if (state !== "down") context.fillRect(left, top + BAR + 1, width, 6);
    else {
      context.fillRect(left, top, width, BAR);
      context.fillStyle = paint.fault;
      context.fillRect(left, top + BAR / 2, width, 1);
      written(view, ["down"], left + 6, width - 6, top + BAR / 2, paint.paper, paint.faint);
    }
  }
}

function during(spans, time) {
  return spans.filter(each => each[0] <= time && time <= each[1]);
}

class NodeRow {
  constructor(lane) {
    this.lane = lane;
    this.label = lane.name;
    this.height = BAR + 9;
    // A broker that only observes the quorum has no role of its own.
    this.roles = lane.epoch && lane.roles.length ? lane.roles : [[0, Infinity, "runs"]];
    this.uses = [...this.roles, ...lane.conditions].map(each => each[2]);
  }

  words([, , role, epoch]) {
    if (role === "runs") return [];
    if (role === "unknown") return [`not known; last seen in ${this.lane.epoch} ${epoch}`, "not known", "?"];
    const roles = this.lane.epoch === "controller epoch" ? ["active", "obeys"] : ["leader", "follower"],
      name = {leads: roles[0], follows: roles[1], elects: "candidate"}[role];
    return [`${name}, ${this.lane.epoch} ${epoch}`, `${this.lane.epoch} ${epoch}`, `${epoch}`];
  }

  draw(view, top) {
    for (const [each, left, width] of visible(this.roles, view))
      drawRole(view, each[2], this.words(each), left, top, width);
    drawConditions(view, this.lane.conditions, top);
  }

  describe(time) {
    const roles = during(this.roles, time).flatMap(each => this.words(each).slice(0, 1));
    return [...roles, ...during(this.lane.conditions, time).map(each => each[2])].join(", ");
  }
}

/** Spans with a text each: [from, to, text, position]. isFault: they are faults, and not outages. */
class SpanRow {
  constructor(spans, label, isFault) {
    Object.assign(this, {spans, label, isFault});
    this.height = BAR + 3;
  }

  draw(view, top) {
    const {context, paint} = view,
      shown = [...visible(this.spans, view)],
      ground = this.isFault ? paint.faulty : paint.panel;
    shown.forEach(([[, , words], left, width], place) => {
      context.fillStyle = ground;
      context.fillRect(left, top, Math.max(width, 3), BAR);
      context.strokeStyle = this.isFault ? paint.fault : paint.faint;
      context.lineWidth = 1;
      context.strokeRect(left + 0.5, top + 0.5, Math.max(width, 3) - 1, BAR - 1);
      // The axis shows the times. A text that does not fit inside goes beside its span.
      const text = words.replace(/,? (from|at) \d+\.\d+ s.*$/, ""),
        middle = top + BAR / 2,
        right = left + Math.max(width, 3),
        free = (place + 1 < shown.length ? shown[place + 1][1] : view.right) - right,
        needed = context.measureText(text).width + 9;
      written(view, [text], left, width, middle, ground) ||
        written(view, [text], right, free, middle, paint.paper) ||
        (place === 0 &&
          left - needed >= view.left &&
          written(view, [text], left - needed, needed, middle, paint.paper)) ||
        (width > 60 && written(view, [shortened(context, text, width - 9)], left, width, middle, ground));
    });
  }

  describe(time) {
    return during(this.spans, time)
      .map(each => each[2])
      .join("; ");
  }
}

/** A few faults get a row each. More are packed into the rows without overlaps, as far as possible. */
function faultRows(faults) {
  const rows = [];
  for (const fault of faults) {
    const free = faults.length > MAX_FAULT_ROWS && rows.find(row => row.at(-1)[1] <= fault[0]);
    if (free) free.push(fault);
    else if (rows.length < MAX_FAULT_ROWS) rows.push([fault]);
    else rows.at(-1).push(fault);
  }
  return rows.map((row, place) => new SpanRow(row, place ? "" : "faults", true));
}

/** The row of outages, [from, to, service, text], if there were any. */
function outageRows(outages, label) {
  const spans = outages.map(([from, to, , words]) => [from, to, words, null]);
  const apart = spans.filter((each, place) => spans.slice(0, place).every(other => other[1] <= each[0]));
  return spans.length ? [new SpanRow(apart, label, false)] : [];
}
