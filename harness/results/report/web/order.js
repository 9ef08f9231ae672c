"use strict";
/* An order of operations: those of an anomaly, or a cycle in which each must come before the next. */

/** Draw a point where each operation can have taken effect, and connect the points in order. */
function drawOrder(timeline, view, order) {
  if (!order) return;
  const {context, paint} = timeline;
  const points = order.positions.map((position, place) => [
    view.x(order.points[place]),
    (timeline.rowOf(position)?.top ?? AXIS) + BAR / 2,
  ]);
  const pairs = points.slice(1).map((point, place) => [points[place], point]);
  if (order.closed && points.length > 1) pairs.push([points[points.length - 1], points[0]]);
  context.strokeStyle = context.fillStyle = paint.ink;
  context.lineWidth = 1.5;
  for (const [[x, y], [toX, toY]] of pairs)
    if (Math.max(x, toX) >= view.left && Math.min(x, toX) <= view.right) arrow(context, x, y, toX, toY);
}

/** List the cases of a proof. A click draws the cycle of one. */
function orderWords(orders) {
  if (!orders.some(order => order.reason)) return [];
  const items = orders.map((order, place) =>
    element(
      "li",
      {},
      element(
        "button",
        {
          class: "step",
          onclick: () => {
            timeline.order = place;
            timeline.ask();
          },
        },
        order.reason,
      ),
    ),
  );
  return [element("h2", {}, "The cycle of each case"), element("ol", {}, ...items)];
}
