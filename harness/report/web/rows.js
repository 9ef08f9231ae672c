"use strict";
/* The rows of the timeline, and how each is drawn.
   A row has a height, a label, and draw(view, top): view.x(time_us) is the place of a time, view.from and view.to
   are the times shown. describe(time_us) returns the text for the row at that time. */

const MAX_FAULT_ROWS = 6,
  STRIPE = 11;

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

/** Draw a role in its epoch's colour: solid for a leader, pale for a follower, striped for a candidate. */
function drawRole(view, role, epoch, left, top, width, height) {
  const {context, paint} = view;
  context.fillStyle = paint.paper;
  context.fillRect(left, top, width, height);
  context.fillStyle = paint.epoch(epoch);
  context.globalAlpha = role === "leads" ? 1 : 0.28;
  context.fillRect(left, top, width, height);
  context.globalAlpha = 1;
  if (role === "elects") {
    context.fillStyle = paint.texture("elects", paint.epoch(epoch));
    context.fillRect(left, top, width, height);
  }
}

/** Draw text if it fits. */
function fitted(view, text, left, width, middle, colour) {
  const {context} = view;
  if (width < 14 || context.measureText(text).width > width - 6) return false;
  context.fillStyle = colour;
  context.fillText(text, left + 4, middle);
  return true;
}

/** Draw text with an outline, so that it is readable on any background. */
function written(view, text, left, width, middle) {
  const {context, paint} = view;
  if (width < 14 || context.measureText(text).width > width - 6) return false;
  context.strokeStyle = paint.paper;
  context.lineWidth = 3;
  context.lineJoin = "round";
  context.strokeText(text, left + 4, middle);
  return fitted(view, text, left, width, middle, paint.ink);
}

class NodeRow {
  constructor(lane) {
    this.lane = lane;
    this.label = lane.name;
    this.height = 24;
  }

  draw(view, top) {
    const {context, paint} = view,
      height = this.height - 4;
    context.fillStyle = paint.faint;
    context.fillRect(view.left, top + height / 2, view.right - view.left, 1);
    for (const [[, , role, epoch], left, width] of visible(this.lane.roles, view)) {
      drawRole(view, role, epoch, left, top, width, height);
    }
    for (const [[, , state], left, width] of visible(this.lane.conditions, view)) {
      if (state === "down") continue;
      const lower = state === "paused" ? height : height / 2;
      if (state === "paused") {
        context.globalAlpha = 0.6;
        context.fillStyle = paint.panel;
        context.fillRect(left, top, width, lower);
        context.globalAlpha = 1;
      }
      context.fillStyle = paint.texture(state);
      context.fillRect(left, top + height - lower, width, lower);
    }
    for (const [[, , role, epoch], left, width] of visible(this.lane.roles, view)) {
      const words = {
        leads: `leads, epoch ${epoch}`,
        elects: `candidate, epoch ${epoch}`,
        follows: `epoch ${epoch}`,
      }[role];
      if (!written(view, words, left + 10, width - 10, top + height / 2))
        written(view, `${epoch}`, left, width, top + height / 2);
    }
  }

  /** Describe the node's state at a time. */
  describe(time) {
    const at = spans => spans.find(each => each[0] <= time && time <= each[1]);
    const role = at(this.lane.roles),
      states = this.lane.conditions.filter(each => each[0] <= time && time <= each[1]);
    const words = {leads: "leads", follows: "follows", elects: "is a candidate"};
    return [role ? `${words[role[2]]} in epoch ${role[3]}` : null, ...states.map(each => each[2])]
      .filter(each => each)
      .join(", ");
  }
}

class FaultRow {
  constructor(faults, label) {
    this.faults = faults;
    this.label = label;
    this.height = 20;
  }

  draw(view, top) {
    const {context, paint} = view,
      height = this.height - 4;
    const shown = [...visible(this.faults, view)];
    shown.forEach(([[, , words], left, width], place) => {
      const free = (place + 1 < shown.length ? shown[place + 1][1] : view.right) - left;
      context.fillStyle = paint.panel;
      context.fillRect(left, top, Math.max(width, 3), height);
      context.strokeStyle = paint.faint;
      context.lineWidth = 1;
      context.strokeRect(left + 0.5, top + 0.5, Math.max(width, 3) - 1, height - 1);
      context.save();
      context.beginPath();
      context.rect(left, top, Math.max(free - 3, 0), height);
      context.clip();
      context.fillStyle = paint.ink;
      const beside = width < 40 && context.measureText(words).width > width;
      if (free > 40) context.fillText(words, left + 5 + (beside ? Math.max(width, 3) : 0), top + height / 2);
      context.restore();
    });
  }

  describe(time) {
    return this.faults
      .filter(each => each[0] <= time && time <= each[1])
      .map(each => each[2])
      .join("; ");
  }
}

/** Pack the faults into as few rows as possible without overlaps. */
function faultRows(faults) {
  const rows = [];
  for (const fault of faults) {
    const free = rows.find(row => row[row.length - 1][1] <= fault[0]);
    if (free) free.push(fault);
    else if (rows.length < MAX_FAULT_ROWS) rows.push([fault]);
    else rows[rows.length - 1].push(fault);
  }
  return rows.map((row, place) => new FaultRow(row, place ? "" : "faults"));
}

/** The row of controller outages, if there were any. */
function outageRows(outages) {
  return outages.length
    ? [
        new FaultRow(
          outages.map(([from, to, , words]) => [from, to, words, null]),
          "no controller",
        ),
      ]
    : [];
}
