"use strict";
/* The page of a sweep: its grid, and its failures by cause.
   Its data: {verdict, totals, notes, columns: {heading: [column, column]}, rows: [{service, title, has_columns, cells}],
   groups: [{title, headings}], legend, causes: [{title, cells}]}.
   A cell is {name, column, what, mark, state, reason, report}. */

const sweep = JSON.parse(document.getElementById("data").textContent);
const columns = Object.values(sweep.columns).flat();

/** The mark of a case with an optional label. It links to the report, if the run is stored. */
function mark(cell, label = "") {
  const title = [`${cell.name}: ${cell.state}`, cell.what, cell.reason].filter(Boolean).join("\n");
  const attributes = {class: `case ${cell.state}`, href: cell.report, title, "aria-label": title};
  return element(cell.report ? "a" : "span", attributes, `${cell.mark} ${label}`.trim());
}

function gridRow(row) {
  const inColumn = column => row.cells.filter(cell => cell.column === column).map(cell => mark(cell));
  const cells = row.has_columns
    ? columns.map(column => element("td", {}, ...inColumn(column)))
    : [element("td", {}, ...row.cells.map(cell => mark(cell, cell.column)))];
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
const groups = sweep.groups.map(one => element("th", {scope: "colgroup", colspan: 2 * one.headings.length}, one.title));
const head = element(
  "thead",
  {},
  element("tr", {}, element("th", {}, "request"), ...groups),
  headings(Object.keys(sweep.columns), 2),
  headings(variants, 1),
);

/** The table of the rows with or without columns, below its title. Nothing if there are none. */
function table(title, hasColumns) {
  const rows = sweep.rows.filter(row => row.has_columns === hasColumns).map(gridRow);
  const parts = [...(hasColumns ? [head] : []), element("tbody", {}, ...rows)];
  const grid = element("div", {class: "scrolls"}, element("table", {}, ...parts));
  return rows.length ? [element("h2", {}, title), grid] : [];
}

fill(
  document.getElementById("store"),
  element("h1", {}, element("span", {class: sweep.verdict}, sweep.verdict.toUpperCase()), ` ${sweep.totals}`),
  ...sweep.notes.map(note => element("p", {}, note)),
  element("p", {}, "Each mark is one run with one fault. It opens its report; one that has passed needs --keep all."),
  element("ul", {}, ...sweep.legend.map(line => element("li", {}, line))),
  ...table("Requests and calls", true),
  ...table("Other cases", false),
  ...sweep.causes.map(failure),
);
