"use strict";
/* Marks on top of the rows: steps, their messages, the selected event and search results. */

/** With more messages in view, only those of the steps are drawn, even if all are asked for. */
const MANY_ARROWS = 300;

/** Draw a line at each search result. */
function drawSearch(timeline, view) {
  timeline.context.fillStyle = timeline.paint.focus;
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

/** Draw the messages of the steps, and on demand all that the history implies. */
function drawArrows(timeline, view) {
  const {context, paint, events} = timeline;
  const draw = (fromRow, sent, toRow, read) => {
    if (!fromRow || !toRow || fromRow === toRow) return;
    const isDown = fromRow.top < toRow.top;
    arrow(context, view.x(sent), fromRow.top + (isDown ? BAR : 0), view.x(read), toRow.top + (isDown ? 0 : BAR));
  };
  const inView = timeline.showsAllMessages
    ? timeline.picture.arrows.filter(([from, to]) => events[from][TIME] >= view.from && events[to][TIME] <= view.to)
    : [];
  context.strokeStyle = context.fillStyle = paint.faint;
  context.lineWidth = 0.8;
  for (const [from, to] of inView.length <= MANY_ARROWS ? inView : [])
    draw(timeline.rowOf(from), events[from][TIME], timeline.rowOf(to), events[to][TIME]);
  context.strokeStyle = context.fillStyle = paint.ink;
  context.lineWidth = 1.5;
  for (const step of timeline.violation?.steps || []) {
    if (!step.message) continue;
    const [sender, sent, receiver, read] = step.message,
      row = node => (node === step.node ? timeline.rowOfStep(step) : timeline.rowOfNode(node));
    draw(row(sender), sent, row(receiver), read);
  }
}

/** Draw the violation as a line, and the badges in the gutters. Badges that would overlap move to the left. */
function drawViolation(timeline, view) {
  const {context, paint, violation} = timeline;
  if (!violation) return;
  context.fillStyle = paint.broken;
  context.fillRect(view.x(violation.time_us) - 1, AXIS, 2, timeline.height);
  const leftmost = new Map(),
    placed = [];
  for (const {mark, time_us, row} of timeline.badges.toSorted((one, other) => other.time_us - one.time_us)) {
    const x = view.x(time_us);
    if (mark === "!" && x > view.right + 1) {
      placed.push([mark, view.right - 96, row.top - GUTTER / 2 - 1]);
      written(
        view,
        [`${seconds(time_us)} →`],
        view.right - 88,
        96,
        row.top - GUTTER / 2 - 1,
        paint.paper,
        paint.broken,
      );
    }
    if (x < view.left - 1 || x > view.right + 1) continue;
    const centre = Math.min(x, (leftmost.get(row) ?? Infinity) - 19);
    leftmost.set(row, centre);
    placed.push([mark, centre, row.top - GUTTER / 2 - 1]);
    context.strokeStyle = paint.ink;
    context.lineWidth = 1;
    context.beginPath();
    context.moveTo(centre, row.top - GUTTER / 2);
    context.lineTo(x, row.top + 2);
    context.stroke();
  }
  for (const each of placed) pin(timeline, ...each);
}

function drawSelected(timeline, view) {
  const row = timeline.selected === null ? null : timeline.rowOf(timeline.selected);
  if (!row) return;
  timeline.context.fillStyle = timeline.paint.focus;
  timeline.context.fillRect(view.x(timeline.events[timeline.selected][TIME]) - 1.5, row.top - 1, 3, BAR + 2);
}

/** Draw the texts that the rows have written, each on a patch of its own ground.
    Spans of one row may overlap. A text that would cover another is left out; hovering still shows it. */
function drawTexts({context, texts}) {
  const lines = new Map();
  for (const {text, left, middle, ground, colour} of texts) {
    const box = {left, right: left + context.measureText(text).width};
    if (!lines.has(middle)) lines.set(middle, []);
    if (lines.get(middle).some(other => other.left <= box.right && box.left <= other.right)) continue;
    lines.get(middle).push(box);
    context.fillStyle = ground;
    context.fillRect(left - 1, middle - 7, box.right - left + 2, 14);
    context.fillStyle = colour;
    context.fillText(text, left, middle + 0.5);
  }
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

function pin({context, paint}, mark, x, y) {
  context.save();
  context.fillStyle = mark === "!" ? paint.broken : paint.ink;
  context.beginPath();
  if (mark === "!") context.rect(x - 8, y - 8, 16, 16);
  else context.arc(x, y, 8, 0, 7);
  context.fill();
  context.fillStyle = paint.paper;
  context.textAlign = "center";
  context.font = "bold 11px system-ui, sans-serif";
  context.fillText(mark, x, y + 0.5);
  context.restore();
}
