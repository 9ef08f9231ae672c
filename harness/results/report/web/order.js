"use strict";
/* An order of operations: either a partial linearization, or a cycle in which each operation must come before the
   next. */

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

/** List the orders that were tried, each with the reason why it fails. A click draws the order. */
function orderWords(orders) {
  if (!orders.some(order => order.reason)) return [];
  const inOrder = number => `${number} operation${number === 1 ? "" : "s"} in order`;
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
        order.closed ? order.reason : `${inOrder(order.positions.length)}, then: ${order.reason}`,
      ),
    ),
  );
  const heading = orders[0].closed ? "The cycle of each case" : "Possible orders of the earlier operations";
  return [element("h2", {}, heading), element("ol", {}, ...items)];
}
