"use strict";
/* The section of a campaign's page that shows the runs with a plugin's change beside their baselines. */

/** A plot has one dot for each seed: Kafka's figure to the right, and the changed run's upwards. */
function pairPlot({title, points, largest, largest_words}) {
  const dot = ({baseline, changed, words}) => {
    const side = changed < baseline ? "better" : changed > baseline ? "worse" : "same";
    const drawn = element("i", {class: side, title: words});
    drawn.style.left = `${(100 * baseline) / largest}%`;
    drawn.style.bottom = `${(100 * changed) / largest}%`;
    return drawn;
  };
  return element(
    "figure",
    {class: "pairs"},
    element("figcaption", {}, title),
    element("div", {class: "axis"}, `↑ changed, up to ${largest_words}`),
    element("div", {class: "plot", role: "img", "aria-label": `${title}, seed by seed`}, ...points.map(dot)),
    element("div", {class: "axis across"}, `Kafka, up to ${largest_words} →`),
  );
}

function baselineSection({losses, rows, plots, method}) {
  const heads = ["", "Kafka", "changed", "seeds better", "seeds worse", "result"];
  const body = rows.map(([title, ...cells]) =>
    element(
      "tr",
      {"data-result": cells.at(-1)},
      element("th", {scope: "row"}, title),
      ...cells.map(text => element("td", {}, text)),
    ),
  );
  return [
    ...losses.map(line => element("p", {class: "more-loss"}, `More loss: ${line}.`)),
    element("table", {class: "baseline"}, element("tr", {}, ...heads.map(text => element("th", {scope: "col"}, text))), ...body),
    note(method),
    element("div", {class: "plots"}, ...plots.map(pairPlot)),
    plots.length ? note("A dot is one seed. Below the diagonal, the change did better than Kafka.") : null,
  ];
}
