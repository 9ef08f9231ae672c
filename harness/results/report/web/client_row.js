"use strict";
/* The row of a client: its operations with their outcome. */

class ClientRow {
  constructor(name, operations, events, picture, client) {
    this.node = picture.client_nodes?.[client];
    this.label = name;
    this.operations = operations;
    // A history without servers has room to show arguments and results.
    this.height = picture.nodes.length ? 19 : 26;
    this.events = events;
    // Where several operations share a pixel, the outcome with the highest rank is shown.
    this.spans = operations.map(([, begin, end]) => [
      events[begin][TIME],
      end === null ? Infinity : events[end][TIME],
      end === null ? "info" : events[end][TYPE],
      begin,
      end,
    ]);
    this.uses = [...new Set(this.spans.map(each => each[2]))];
  }

  draw(view, top) {
    const {context, paint} = view,
      height = this.height - 5;
    context.fillStyle = paint.line;
    context.fillRect(view.left, top + height / 2, view.right - view.left, 1);
    for (const [[, , outcome], left, width] of visible(this.spans, view)) {
      const room = Math.max(width - (width > 4 ? 1 : 0), 1);
      context.fillStyle = paint.outcomes[outcome];
      if (outcome === "info" && room > 3) {
        context.fillStyle = paint.texture("info", paint.outcomes.info);
        context.strokeStyle = paint.outcomes.info;
        context.lineWidth = 1;
        context.strokeRect(left + 0.5, top + 0.5, room - 1, height - 1);
      }
      context.fillRect(left, top, room, height);
    }
    if (this.height < 20) return;
    for (const [[, , , begin, end], left, width] of visible(this.spans, view))
      written(view, [this.words(begin, end)], left + 2, width - 2, top + height / 2, paint.paper);
  }

  /** Describe an operation with its argument and its result. */
  words(begin, end) {
    const event = this.events[begin],
      given = event[VALUE] === null ? "" : ` ${plain(event[VALUE])}`;
    const result = end === null ? "" : ` ${plain(this.events[end][VALUE])}`;
    return `${event[F]}${given}${result === given || end === null ? "" : ` →${result}`}`;
  }

  describe(time) {
    const at = this.spans.find(each => each[0] <= time && time <= each[1]);
    if (!at) return "";
    const [from, to, outcome, begin, end] = at,
      key = this.events[begin][KEY] || "";
    const took = to === Infinity ? "" : ` after ${span(to - from)}`;
    return `${key} ${this.words(begin, end).slice(0, 160)}: ${outcome}${took}`;
  }
}
