"use strict";
/* The page of a sweep: its grid, and its failures by cause.
   Its data: {verdict, totals, notes, columns: {heading: [column, column]}, rows: [{service, title, has_columns, cells}],
   causes: [{title, cells}]}. A cell is {name, column, what, state, reason, report}. */

const sweep = JSON.parse(document.getElementById("data").textContent);
const MARKS = {passed: "✓", failed: "✗", unknown: "?", "not-reached": "–", "not-run": "·", accepted: "a"};
const columns = Object.values(sweep.columns).flat();

/** The mark of a case with an optional label. It links to the report, if the run is stored. */
function mark(cell, label = "") {
  const title = [`${cell.name}: ${cell.state}`, cell.what, cell.reason].filter(Boolean).join("\n");
  const attributes = {class: `case ${cell.state}`, href: cell.report, title, "aria-label": title};
  return element(cell.report ? "a" : "span", attributes, `${MARKS[cell.state]} ${label}`.trim());
}

function gridRow(row) {
  const inColumn = column => row.cells.filter(cell => cell.column === column).map(cell => mark(cell));
  const cells = row.has_columns
    ? columns.map(column => element("td", {}, ...inColumn(column)))
    : [element("td", {colspan: columns.length}, ...row.cells.map(cell => mark(cell, cell.column)))];
  const title = [row.service, row.title].filter(Boolean).join("/");
  return element("tr", {}, element("th", {scope: "row"}, title), ...cells);
}

function headings(texts, colspan) {
  return element("tr", {}, element("td"), ...texts.map(text => element("th", {scope: "col", colspan}, text)));
}

function failure({title, cells}) {
  const [first] = cells;
  return element(
    "section",
    {},
    element("h2", {}, title),
    element("p", {}, `When ${first.what}. ${first.reason}`),
    element("p", {}, "To repeat it, add ", element("code", {}, `--case '${first.name.replaceAll("'", "'\\''")}'`)),
    element("p", {}, ...cells.map(cell => mark(cell, cell.name))),
  );
}

const variants = columns.map(column => column.split("-").pop());
const legend = Object.entries(MARKS).map(([state, sign]) => `${sign} ${state.replace("-", " ")}`);
fill(
  document.getElementById("store"),
  element("h1", {}, element("span", {class: sweep.verdict}, sweep.verdict.toUpperCase()), ` ${sweep.totals}`),
  ...sweep.notes.map(note => element("p", {}, note)),
  element(
    "table",
    {},
    element("thead", {}, headings(Object.keys(sweep.columns), 2), headings(variants, 1)),
    element("tbody", {}, ...sweep.rows.map(gridRow)),
  ),
  element("p", {}, `${legend.join(", ")}. A cell opens its report; one that has passed needs --keep all.`),
  ...sweep.causes.map(failure),
);
