"use strict";
/* The tables of the store page, which can be sorted, and the field that filters them. */

/** The verdict, in its colour. */
function verdictCell(row) {
  return element("strong", {class: row.verdict}, row.verdict);
}

/** A sortable table, with the number of visible rows above it.
    columns: [heading, a function that makes a row's cell, or null for the row's field of that name]. */
function table(rows, thing, columns) {
  const body = element("tbody"),
    title = element("h2");
  let by = null,
    way = 1;
  const cell = (row, [name, make]) => element("td", {"data-label": name || null}, make ? make(row) : row[name]);
  const show = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    const kept = rows.filter(row => words.every(word => Object.values(row).join(" ").toLowerCase().includes(word)));
    if (by) kept.sort((one, other) => way * String(one[by]).localeCompare(String(other[by]), "en", {numeric: true}));
    title.textContent = (kept.length < rows.length ? `${kept.length} of ` : "") + counted(rows.length, thing);
    body.replaceChildren(
      ...kept.map(row =>
        element("tr", {}, ...columns.map(column => cell(row, column))),
      ),
    );
  };
  const heads = columns.map(([name]) => {
    const sort = () => {
      way = by === name ? -way : 1;
      by = name;
      show();
    };
    return element("th", {}, name ? element("button", {type: "button", class: "step", onclick: sort}, name) : "");
  });
  search.addEventListener("input", show);
  show();
  return [title, element("table", {class: "stacks"}, element("thead", {}, element("tr", {}, ...heads)), body)];
}

const search = element("input", {type: "search", placeholder: "Filter", "aria-label": "Filter"});
