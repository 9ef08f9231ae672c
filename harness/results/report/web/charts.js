"use strict";
/* The rate and the latency of client operations, on the timeline's axis. */

class RateRow {
  constructor(operations, events) {
    this.label = "operation rate";
    this.height = 56;
    this.done = operations
      .filter(each => each[2] !== null)
      .map(each => [events[each[2]][TIME], events[each[2]][TYPE], events[each[2]][TIME] - events[each[1]][TIME]])
      .sort((one, other) => one[0] - other[0]);
  }

  draw(view, top) {
    const {context, paint} = view,
      height = this.height - 10,
      bins = Math.max(1, Math.floor((view.right - view.left) / 6));
    const step = (view.to - view.from) / bins,
      counts = Array.from({length: bins}, () => ({ok: 0, fail: 0, info: 0}));
    for (const [time, outcome] of this.done)
      if (time >= view.from && time < view.to) counts[Math.floor((time - view.from) / step)][outcome]++;
    const most = Math.max(1, ...counts.map(each => each.ok + each.fail + each.info));
    counts.forEach((count, place) => {
      let y = top + height;
      for (const outcome of ["ok", "fail", "info"]) {
        const tall = (count[outcome] / most) * height;
        context.fillStyle = paint.outcomes[outcome];
        context.fillRect(view.left + place * 6, y - tall, 5, tall);
        y -= tall;
      }
    });
    scaleLabel(view, clock.own ? `${most}` : `${Number(((most / step) * 1e6).toPrecision(2))}/s`, top);
  }

  describe() {
    return "";
  }
}

class LatencyRow extends RateRow {
  constructor(operations, events) {
    super(operations, events);
    this.label = "latency";
    this.longest = this.done.reduce((most, each) => Math.max(most, each[2]), 2);
    this.shortest = Math.max(
      1,
      Math.min(this.longest / 10, ...this.done.map(each => each[2]).filter(each => each > 0)),
    );
  }

  draw(view, top) {
    const {context, paint} = view,
      height = this.height - 12,
      seen = new Set();
    const scale = Math.log(this.longest / this.shortest);
    for (const [time, outcome, took] of this.done) {
      if (time < view.from || time > view.to) continue;
      const x = Math.round(view.x(time)),
        y = Math.round(top + height - (Math.log(Math.max(took, this.shortest) / this.shortest) / scale) * height);
      const place = x * 1000 + y - top;
      if (seen.has(place)) continue;
      seen.add(place);
      context.fillStyle = paint.outcomes[outcome];
      if (outcome === "ok") context.fillRect(x - 1, y - 1, 2.5, 2.5);
      else context.fillRect(x - 1, y - 3, 2, 6);
    }
    scaleLabel(view, span(this.longest), top);
    scaleLabel(view, span(this.shortest), top + height - 4);
  }
}

function scaleLabel(view, text, top) {
  const {context, paint} = view;
  context.save();
  context.font = "10px system-ui, sans-serif";
  context.textAlign = "right";
  context.fillStyle = paint.faint;
  context.fillText(text, view.left - 6, top + 4);
  context.restore();
}
