"use strict";
/* The rows of a partition: its high watermark, one row for each replica, and its outages. */

function partitionRows(lane, nodes) {
  const replicas = lane.replicas.map(
    node =>
      new ReplicaRow(
        lane,
        node,
        nodes.find(each => each.node === node),
      ),
  );
  return [new WatermarkRow(lane), ...replicas, ...outageRows(lane.outages, "   unavailable")];
}

class ReplicaRow {
  constructor(lane, node, nodeLane) {
    Object.assign(this, {lane, node});
    this.label = `   ${nodeLane ? nodeLane.name : `broker ${node}`}`;
    this.conditions = nodeLane ? nodeLane.conditions : [];
    this.height = BAR + 9;
    this.roles = lane.roles.filter(each => each[4] === node).flatMap(each => this.byMembership(each));
    this.uses = [...this.roles, ...this.conditions].map(each => each[2]);
  }

  /** Split a follower's span where it leaves or joins the ISR. */
  byMembership([from, to, role, epoch]) {
    const {isr} = this.lane,
      spans = [];
    for (const time of [from, ...isr.map(each => each[0]).filter(each => from < each && each < to)]) {
      const members = isr.findLast(each => each[0] <= time)?.[1],
        now = role === "follows" && members && !members.includes(this.node) ? "outside" : role;
      if (spans.at(-1)?.[2] === now) continue;
      if (spans.length) spans.at(-1)[1] = time;
      spans.push([time, to, now, epoch]);
    }
    return spans;
  }

  words([, , role, epoch]) {
    const name = {leads: "leads", follows: "follows", outside: "outside the ISR"}[role];
    return [`${name} in leader epoch ${epoch}`, `leader epoch ${epoch}`, `epoch ${epoch}`, `${epoch}`];
  }

  draw(view, top) {
    const {context, paint} = view;
    for (const [each, left, width] of visible(this.roles, view))
      drawRole(view, each[2], this.words(each), left, top, width);
    drawConditions(view, this.conditions, top);
    context.fillStyle = paint.ink;
    for (const [time, node] of this.lane.truncations) {
      if (node !== this.node || time < view.from || time > view.to) continue;
      const x = view.x(time);
      context.beginPath();
      context.moveTo(x, top + BAR);
      context.lineTo(x - 5, top + BAR + 8);
      context.lineTo(x + 5, top + BAR + 8);
      context.fill();
    }
  }

  describe(time) {
    const cut = this.lane.truncations.findLast(each => each[1] === this.node && each[0] <= time);
    return [
      ...during(this.roles, time).map(each => this.words(each)[0]),
      ...during(this.conditions, time).map(each => each[2]),
      ...(cut ? [`last truncated from ${cut[3]} to ${cut[2]} at ${seconds(cut[0])}`] : []),
    ].join("; ");
  }
}

class WatermarkRow {
  constructor(lane) {
    this.lane = lane;
    this.label = lane.key;
    this.isHeading = true;
    this.height = BAR + 4;
  }

  draw(view, top) {
    const {context, paint} = view,
      steps = this.lane.watermarks;
    const spans = steps.map(([time, offset], place) => [time, steps[place + 1]?.[0] ?? Infinity, offset]);
    context.fillStyle = paint.faint;
    for (const [[from, , offset], left, width] of visible(spans, view)) {
      if (from >= view.from) context.fillRect(left, top + 4, 1, BAR - 6);
      written(view, [`high watermark ${offset}`, `${offset}`], left, width, top + BAR / 2, paint.paper, paint.faint);
    }
  }

  describe(time) {
    const [isr, mark] = [this.lane.isr, this.lane.watermarks].map(steps => steps.findLast(step => step[0] <= time));
    return isr && mark ? `ISR ${isr[1].join(", ")}; high watermark ${mark[1]}` : "";
  }
}
