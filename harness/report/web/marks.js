"use strict";
/* Marks on top of the rows: causes, messages, the selected event and search results. */

/** With more messages in view, only those that led to the violation are drawn. */
const MANY_ARROWS = 150;

/** Draw a line at each search result. */
function drawSearch(timeline, view) {
  timeline.context.fillStyle = timeline.paint.epochs[1];
  timeline.context.globalAlpha = 0.35;
  let last = -1;
  for (const position of timeline.found) {
    const time = timeline.events[position][TIME],
      x = Math.round(view.x(time));
    if (time < view.from || time > view.to || x === last) continue;
    timeline.context.fillRect(x, AXIS, 1, timeline.height);
    last = x;
  }
  timeline.context.globalAlpha = 1;
}

/** Draw the messages that led to the violation, and the others if only a few are in view. */
function drawArrows(timeline, view) {
  const {context, paint} = timeline,
    past = new Set(timeline.violation ? timeline.violation.past : []);
  const matter = ([from, to]) => past.has(from) && past.has(to);
  const inView = timeline.picture.arrows.filter(
    ([from, to]) => timeline.events[from][TIME] >= view.from && timeline.events[to][TIME] <= view.to,
  );
  const few = inView.length <= MANY_ARROWS ? inView.filter(each => !matter(each)) : [];
  for (const [from, to] of [...few, ...timeline.picture.arrows.filter(matter)]) {
    const matters = past.has(from) && past.has(to);
    const [begin, y] = timeline.placeOf(from),
      [end, below] = timeline.placeOf(to);
    if (!begin || !end) continue;
    context.strokeStyle = context.fillStyle = matters ? paint.ink : paint.faint;
    context.lineWidth = matters ? 1.8 : 0.8;
    context.globalAlpha = matters ? 1 : 0.6;
    arrow(context, view.x(timeline.events[from][TIME]), y, view.x(timeline.events[to][TIME]), below);
  }
  context.globalAlpha = 1;
}

/** Draw the ancestors as dots, the summary's events as numbers, and the violation as a line. */
function drawViolation(timeline, view) {
  const {context, paint, violation} = timeline;
  if (!violation) return;
  for (const position of violation.past) {
    const [row, y] = timeline.placeOf(position);
    if (!row) continue;
    context.fillStyle = paint.ink;
    context.strokeStyle = paint.paper;
    context.lineWidth = 1.5;
    context.beginPath();
    context.arc(view.x(timeline.events[position][TIME]), y, 3.5, 0, 7);
    context.fill();
    context.stroke();
  }
  const x = view.x(violation.time_us);
  context.fillStyle = paint.broken;
  context.fillRect(x - 1, AXIS, 2, timeline.height);
  const taken = [];
  const decisive = violation.events[violation.events.length - 1];
  if (decisive !== undefined) pin(timeline, view, "!", decisive, taken, paint.broken);
  // Draw the latest first, so that earlier marks move to the left where they overlap.
  for (let place = violation.because.length - 1; place >= 0; place--)
    pin(timeline, view, `${place + 1}`, violation.because[place][0], taken, paint.ink);
}

function drawSelected(timeline, view) {
  if (timeline.selected === null) return;
  const {context, paint} = timeline,
    x = view.x(timeline.events[timeline.selected][TIME]),
    [row, y] = timeline.placeOf(timeline.selected);
  if (!row) return;
  context.strokeStyle = paint.colour("focus");
  context.lineWidth = 2.5;
  context.beginPath();
  context.arc(x, y, 11, 0, 7);
  context.stroke();
  context.fillStyle = paint.colour("focus");
  context.fillRect(x - 0.5, AXIS, 1, timeline.height);
}

function arrow(context, x, y, toX, toY) {
  const angle = Math.atan2(toY - y, toX - x);
  context.beginPath();
  context.moveTo(x, y);
  context.lineTo(toX, toY);
  context.stroke();
  context.beginPath();
  context.moveTo(toX, toY);
  context.lineTo(toX - 8 * Math.cos(angle - 0.4), toY - 8 * Math.sin(angle - 0.4));
  context.lineTo(toX - 8 * Math.cos(angle + 0.4), toY - 8 * Math.sin(angle + 0.4));
  context.fill();
}

function pin(timeline, view, text, position, taken, colour) {
  const {context, paint} = timeline,
    [row, y] = timeline.placeOf(position);
  if (!row) return;
  let x = view.x(timeline.events[position][TIME]);
  if (x < view.left - 1 || x > view.right + 1) return;
  x = Math.max(x, view.left + 9);
  while (taken.some(([otherX, otherY]) => Math.abs(otherX - x) < 18 && Math.abs(otherY - y) < 16)) x -= 18;
  taken.push([x, y]);
  context.fillStyle = colour;
  context.strokeStyle = paint.paper;
  context.lineWidth = 1.5;
  context.beginPath();
  if (text === "!") context.rect(x - 8, y - 8, 16, 16);
  else context.arc(x, y, 8.5, 0, 7);
  context.fill();
  context.stroke();
  context.save();
  context.fillStyle = paint.paper;
  context.textAlign = "center";
  context.font = "bold 11px system-ui, sans-serif";
  context.fillText(text, x, y + 0.5);
  context.restore();
}
