"use strict";
/* The pictures of a campaign's page: the grid of seeds, the faults by kind and role, and the times of failovers. */

/** The marks tell the states apart without their colours. */
const SEED_MARKS = {invalid: "✕", unknown: "?"};
/** A chart shows this many rows until the reader asks for all. */
const FIRST_ROWS = 12;
/** A grid with more squares has small ones. */
const LARGE_SQUARES = 150;

function seedSquare({state, title = null, report = null}) {
  const attributes = {class: "seed", "data-state": state, title, "aria-label": title, href: report};
  return element(report ? "a" : "span", attributes, SEED_MARKS[state] || "");
}

function seedGrid({squares, per_square, totals}) {
  const key = Object.entries(totals).map(([state, total]) =>
    element("span", {}, seedSquare({state}), `${number(total)} ${state}`),
  );
  const scale = per_square > 1 ? `A square has the worst verdict of ${number(per_square)} runs.` : "A square is one run.";
  return [
    element("div", {id: "seeds", class: squares.length > LARGE_SQUARES ? "small" : null}, ...squares.map(seedSquare)),
    element("p", {class: "facts legend small"}, ...key, scale),
  ];
}

function faultTable({roles, rows}) {
  if (!rows.length) return [element("p", {}, "No fault was injected.")];
  const most = Math.max(...rows.flatMap(row => row.counts));
  const cell = count => {
    const shaded = element("td", {}, count ? count.toLocaleString("en", {notation: "compact"}) : "");
    shaded.style.setProperty("--share", `${Math.round(60 * Math.sqrt(count / most))}%`);
    return shaded;
  };
  const heads = roles.map(role => element("th", {scope: "col"}, element("span", {}, role)));
  const body = rows.map(row =>
    element("tr", {title: counted(row.total, "fault")}, element("th", {scope: "row"}, row.kind), ...row.counts.map(cell)),
  );
  return [element("table", {class: "heat"}, element("tr", {}, element("td"), ...heads), ...body), showAllButton(body, FIRST_ROWS)];
}

function failoverChart({rows, is_scaled}) {
  if (!rows.length) return [element("p", {}, "No time without an active controller was measured.")];
  const longest_us = Math.max(1, ...rows.map(row => row.worst_us));
  const bar = (name, time_us) => {
    const drawn = element("i", {class: name});
    drawn.style.width = `${(100 * time_us) / longest_us}%`;
    return drawn;
  };
  const body = rows.map(row =>
    element(
      "tr",
      {},
      element("th", {scope: "row"}, row.kind),
      element("td", {class: "bars"}, bar("worst", row.worst_us), bar("median", row.median_us)),
      ...[seconds(row.median_us, 1e4), seconds(row.worst_us, 1e4), number(row.count)].map(text => element("td", {}, text)),
    ),
  );
  const heads = ["", "", "median", "worst", "gaps"].map(text => element("th", {scope: "col"}, text));
  const scale = is_scaled ? "scaled to your cluster's timeouts" : "with the timeouts of these runs, which may be shorter than yours";
  return [
    note(`From the loss of the active controller until one was active again or the run ended, ${scale}. The same node may return, so not every gap is a failover.`),
    element("table", {class: "times"}, element("tr", {}, ...heads), ...body),
    showAllButton(body, FIRST_ROWS),
  ];
}
