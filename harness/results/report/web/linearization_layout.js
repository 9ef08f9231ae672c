"use strict";
/* Gives the operations of a key, and the steps of one order, their horizontal positions in pixels.
   Events keep their order, but are spaced so that each text fits. `linearization_report.py` describes the data. */

const LETTER = 7.3,
  GAP = 10,
  MOST_LETTERS = 34,
  MOST_REASON_LETTERS = 56;
/** The order of events with one rank. Intervals are closed, so a call overlaps a return at the same moment. */
const AT_FAULT = 0,
  AT_CALL = 1,
  AT_STEP = 2,
  AT_DEAD_END = 3,
  AT_RETURN = 4;

function textWidth(text, mostLetters = MOST_LETTERS) {
  return Math.min(text.length, mostLetters) * LETTER + 12;
}

function keyOf([name, verdict, message, rows, initial, orders, failing, related]) {
  return {name, verdict, message, rows, initial, orders, failing, related};
}

function barOf([process, call, ret, text, outcome, index, completionIndex, error, line]) {
  const label = outcome === "info" ? `${text}\u00a0?` : text;
  return {process, call, ret, text, label, outcome, index, completionIndex, error, line, left: 0, right: 0};
}

/** Return an order's steps as [row, state]. */
function stepsOf(key, [shared, own]) {
  return shared ? key.orders[0][1].slice(0, shared).concat(own) : own;
}

/** Return the bars, steps and faults with their positions. `order` may be undefined. */
function layOut(key, order, allFaults) {
  const bars = key.rows.map(barOf);
  const steps = (order ? stepsOf(key, order) : []).map(([row, state], number) => ({bar: bars[row], state, number}));
  const remaining = (order ? order[2] : []).map(([row, reason]) => Object.assign(bars[row], {reason}));
  // A process may go on while its indeterminate operation is open. That then needs a lane of its own.
  const lastBars = new Map(bars.map(bar => [bar.process, bar]));
  for (const bar of bars)
    bar.lane = bar.ret === null && lastBars.get(bar.process) !== bar ? `${bar.process}\n${bar.index}` : bar.process;
  for (const row of key.related) bars[row].isRelated = true;
  const layout = {bars, steps, remaining, initial: order ? key.initial : null, faults: [], ticks: [], deadEnd: null};
  layout.failing = remaining[0] ?? bars[key.failing];

  const events = [];
  for (const bar of bars) {
    events.push([bar.call, AT_CALL, bar]);
    if (bar.ret !== null) events.push([bar.ret, AT_RETURN, bar]);
  }
  const first = bars[0]?.call ?? 0,
    last = events.reduce((most, [rank]) => Math.max(most, rank), 0);
  // Each step takes effect as early as it can: once it and all steps before it were called.
  let reached = first;
  for (const step of steps) {
    step.bar.step = step;
    reached = Math.max(reached, step.bar.call);
    events.push([reached, AT_STEP, step]);
  }
  if (remaining.length) events.push([remaining[0].ret ?? last, AT_DEAD_END, null]);
  const earlier = allFaults.findLast(([, to]) => to !== null && to < first);
  for (const given of allFaults) {
    const [from, to, text] = given;
    if (from > last || (to !== null && to < first && given !== earlier)) continue;
    const fault = {from, to, text, left: null, right: Infinity};
    layout.faults.push(fault);
    events.push([from, AT_FAULT, fault]);
    if (to !== null) events.push([to, AT_FAULT, fault]);
  }
  events.sort((one, other) => one[0] - other[0] || one[1] - other[1]);
  place(events, layout);
  return layout;
}

function place(events, layout) {
  let x = 0,
    stateEnd = textWidth(layout.initial ?? "");
  layout.width = 0;
  for (const [rank, kind, subject] of events) {
    x += GAP;
    if (kind === AT_CALL) {
      subject.left = x;
      subject.right = x + textWidth(subject.label);
      layout.width = Math.max(layout.width, subject.right);
    } else if (kind === AT_RETURN) {
      x = subject.right = Math.max(x, subject.right);
    } else if (kind === AT_STEP) {
      x = subject.x = Math.max(x, stateEnd);
      stateEnd = x + textWidth(subject.state) + GAP;
      subject.bar.right = Math.max(subject.bar.right, x + GAP);
    } else if (kind === AT_DEAD_END) {
      x = layout.deadEnd = layout.remaining.reduce((most, bar) => Math.max(most, bar.right), Math.max(x, stateEnd));
      for (const bar of layout.remaining) bar.right = x + GAP;
      layout.width = Math.max(layout.width, x + MOST_REASON_LETTERS * LETTER + GAP);
    } else if (subject.left === null) subject.left = x;
    else subject.right = x;
    if (kind === AT_CALL || kind === AT_RETURN) layout.ticks.push({x, rank});
  }
  layout.width = Math.max(layout.width, x, stateEnd) + 2 * GAP;
}

/** Return the position of the first item whose `x` is at least this. */
function firstFrom(items, x) {
  let low = 0,
    high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (items[middle].x < x) low = middle + 1;
    else high = middle;
  }
  return low;
}
