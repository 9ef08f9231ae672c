"use strict";
/* The tables of the store page, which can be sorted, and the controls that filter them. The address holds all choices. */

/** The words of a filter that mean a verdict. As parts of a text, "valid" would also match "invalid". */
const VERDICTS = [
  [/^(valid|pass(ed|es|ing)?)$/, "valid"],
  [/^(invalid|fail(ed|s|ing|ures?)?)$/, "invalid"],
  [/^unknown$/, "unknown"],
];
/** The columns that have a filter of their own. */
const FILTERED = ["verdict", "engine"];

function chosen() {
  return new URLSearchParams(location.hash.slice(1));
}

/** Put a choice into the address, and show the tables with it. */
function choose(name, value) {
  const choices = chosen();
  if (value) choices.set(name, value);
  else choices.delete(name);
  history.replaceState(null, "", `#${choices}`);
  window.dispatchEvent(new Event("hashchange"));
}

/** The verdict, in its colour. */
function verdictCell(row) {
  return element("strong", {class: row.verdict}, row.verdict);
}

function matches(row, word) {
  const verdict = VERDICTS.find(([pattern]) => pattern.test(word))?.[1];
  if (verdict) return row.verdict === verdict;
  // The option for whole Kafka is --real-kafka.
  if (/^real(-kafka)?$/.test(word)) return /real|whole/.test(row.engine ?? "");
  return Object.values(row).join(" ").toLowerCase().includes(word);
}

/** A choice among the values that a column has. */
function columnFilter(name, rows) {
  const values = [...new Set(rows.map(row => row[name]).filter(value => value))].sort();
  const select = element(
    "select",
    {id: name, "aria-label": `Filter by ${name}`, onchange: () => choose(name, select.value)},
    element("option", {value: ""}, `any ${name}`),
    ...values.map(value => element("option", {value}, value)),
  );
  const show = () => {
    select.value = chosen().get(name) ?? "";
  };
  window.addEventListener("hashchange", show);
  show();
  return select;
}

/** A sortable table, with the number of visible rows above it.
    columns: [heading, a function that makes a row's cell, or null for the row's field of that name]. */
function table(rows, thing, columns) {
  const body = element("tbody"),
    title = element("h2"),
    order = `${thing}s`; // its value is a column's name, after "-" if the order is descending
  const cell = (row, [name, make]) => element("td", {"data-label": name || null}, make ? make(row) : row[name]);
  const heads = columns.map(([name]) => {
    const sort = () => choose(order, chosen().get(order) === name ? `-${name}` : name);
    return element("th", {}, name ? button(name, sort, {class: "step"}) : "");
  });
  const show = () => {
    const [, minus, by] = (chosen().get(order) ?? "").match(/^(-?)(.*)$/s);
    const words = searchWords(chosen().get("filter") ?? "");
    const fits = row => FILTERED.every(name => [null, row[name]].includes(chosen().get(name)));
    const kept = rows.filter(row => fits(row) && words.every(word => matches(row, word)));
    sessionStorage.setItem(LIST_STATE, location.hash);
    const compare = (one, other) => String(one[by]).localeCompare(String(other[by]), "en", {numeric: true});
    if (by) kept.sort((one, other) => (minus ? -1 : 1) * compare(one, other));
    heads.forEach((head, place) => {
      head.ariaSort = by && columns[place][0] === by ? (minus ? "descending" : "ascending") : null;
    });
    title.textContent = (kept.length < rows.length ? `${kept.length} of ` : "") + counted(rows.length, thing);
    fill(body, ...kept.map(row => element("tr", {}, ...columns.map(column => cell(row, column)))));
  };
  window.addEventListener("hashchange", show);
  show();
  return [title, element("table", {class: "listing"}, element("thead", {}, element("tr", {}, ...heads)), body)];
}

const search = element("input", {
  type: "search",
  placeholder: "Filter",
  "aria-label": "Filter",
  autocomplete: "off",
  value: chosen().get("filter"),
  oninput: () => choose("filter", search.value),
});
window.addEventListener("hashchange", () => {
  search.value = chosen().get("filter") ?? "";
});
