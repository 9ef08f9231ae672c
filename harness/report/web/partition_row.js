"use strict";
/* The row of a partition: one stripe for each replica, the high watermark, and the outages. */

class PartitionRow {
  constructor(lane) {
    this.lane = lane;
    this.label = lane.key;
    this.places = new Map(lane.replicas.map((node, place) => [node, place]));
    this.height = lane.replicas.length * STRIPE + 22;
  }

  /** The offset of a replica's stripe from the top of the row. */
  offset(node) {
    return (this.places.get(node) || 0) * STRIPE;
  }

  draw(view, top) {
    const {context, paint} = view;
    context.save();
    context.font = "10px system-ui, sans-serif";
    for (const [node, place] of this.places) {
      context.fillStyle = paint.faint;
      context.textAlign = "right";
      context.fillText(`${node}`, view.left - 6, top + place * STRIPE + 5);
    }
    context.textAlign = "left";
    for (const [node, place] of this.places) {
      const y = top + place * STRIPE;
      for (const [[from, to, role, epoch], left, width] of visible(
        this.lane.roles.filter(each => each[4] === node),
        view,
      )) {
        drawRole(view, role, epoch, left, y, width, STRIPE - 2);
        if (role === "leads") fitted(view, `leads, epoch ${epoch}`, left, width, y + 5, paint.paper);
        for (const [outside, until] of this.outside(node)) {
          if (until <= from || outside >= to) continue;
          const begin = Math.max(view.x(Math.max(from, outside)), view.left),
            end = Math.min(view.x(Math.min(to, until)), view.right);
          if (end <= begin) continue;
          context.fillStyle = paint.paper;
          context.fillRect(begin, y, end - begin, 4);
          context.fillRect(begin, y + 5, end - begin, 4);
        }
      }
    }
    this.drawWatermark(view, top + this.places.size * STRIPE);
    drawOutages(view, this.lane.outages, top + this.places.size * STRIPE + 13, 4);
    for (const [time, node, end] of this.lane.truncations) {
      if (time < view.from || time > view.to) continue;
      const x = view.x(time),
        y = top + this.offset(node);
      context.fillStyle = paint.ink;
      context.beginPath();
      context.moveTo(x, y - 1);
      context.lineTo(x, y + STRIPE - 1);
      context.lineTo(x - 7, y + STRIPE / 2 - 1);
      context.fill();
      written(view, `truncated to ${end}`, x + 8, 120, y + 5);
    }
    context.restore();
  }

  /** The intervals in which a replica was not in the ISR: [from, to] in microseconds. */
  outside(node) {
    const {isr} = this.lane,
      spans = [];
    isr.forEach(([time, members], place) => {
      if (!members.includes(node)) spans.push([time, place + 1 < isr.length ? isr[place + 1][0] : Infinity]);
    });
    return spans;
  }

  drawWatermark(view, top) {
    const {context, paint} = view,
      steps = this.lane.watermarks,
      height = 11;
    const inView = steps.filter(
      ([time], place) => time <= view.to && (place + 1 === steps.length || steps[place + 1][0] >= view.from),
    );
    const [least, most] = inView.reduce(
      ([low, high], [, offset]) => [Math.min(low, offset), Math.max(high, offset)],
      [Infinity, 1],
    );
    const y = offset => top + height - ((offset - least) / Math.max(most - least, 1)) * (height - 3);
    context.strokeStyle = paint.faint;
    context.lineWidth = 1.2;
    context.beginPath();
    let begun = false;
    steps.forEach(([time, offset], place) => {
      const until = place + 1 < steps.length ? steps[place + 1][0] : view.to;
      if (until < view.from || time > view.to) return;
      const left = Math.max(view.x(time), view.left),
        right = Math.min(view.x(until), view.right);
      begun ? context.lineTo(left, y(offset)) : context.moveTo(left, y(offset));
      context.lineTo(right, y(offset));
      begun = true;
    });
    context.stroke();
  }

  describe(time) {
    const last = steps => steps.findLast(step => step[0] <= time);
    const leaders = this.lane.roles.filter(each => each[2] === "leads" && each[0] <= time && time <= each[1]);
    const outages = this.lane.outages.filter(each => each[0] <= time && time <= each[1]).map(each => each[3]);
    const isr = last(this.lane.isr),
      mark = last(this.lane.watermarks);
    return [
      leaders.length ? leaders.map(each => `${each[4]} leads in epoch ${each[3]}`).join(" and ") : "no leader",
      isr ? `ISR ${isr[1].join(", ")}` : null,
      mark ? `high watermark ${mark[1]}` : null,
      ...outages,
    ]
      .filter(each => each)
      .join("; ");
  }
}

/** Draw outages: solid if there was no leader, otherwise striped. */
function drawOutages(view, outages, top, height) {
  for (const [[, , what], left, width] of visible(outages, view)) {
    view.context.fillStyle =
      what === "writes" || what === "coordinator" ? view.paint.texture("paused", view.paint.broken) : view.paint.broken;
    view.context.fillRect(left, top, width, height);
  }
}
