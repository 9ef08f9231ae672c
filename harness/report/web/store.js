"use strict";
/* The store page: tables of runs and campaigns, which can be sorted and filtered.
   Its data: {store, runs: [{name, verdict, rules, faults, mode, seed, stored, replay}, ...], campaigns: [...]}. */

const store = JSON.parse(document.getElementById("data").textContent);

/** Return a count with its noun. */
function counted(rows, thing) {
  return `${rows.length} ${thing}${rows.length === 1 ? "" : "s"}`;
}

/** The verdict, in its colour. */
function verdictCell(row) {
  return element("strong", {class: row.verdict}, row.verdict);
}

/** The actions for a run: open its report, check it again, copy its replay command. */
function actions(row) {
  const address = `/runs/${encodeURIComponent(row.name)}`;
  const check = element("button", {type: "button"}, "Check again");
  check.addEventListener("click", async () => {
    check.disabled = true;
    check.textContent = "checking...";
    const answer = await fetch(`${address}/check`);
    const now = answer.ok ? await answer.json() : {verdict: "unreadable", rules: ""};
    check.textContent = `now ${now.verdict} ${now.rules}`;
    check.disabled = false;
  });
  const copy = element("button", {type: "button", title: row.replay}, "Copy replay command");
  copy.addEventListener("click", async () => {
    await navigator.clipboard.writeText(row.replay);
    copy.textContent = "Copied";
  });
  return element("span", {class: "actions"}, element("a", {href: `${address}/report`}, "Report"), check, copy);
}

/** A sortable table, with the number of visible rows above it.
    columns: [heading, a function that makes a row's cell, or null for the row's field of that name]. */
function table(rows, thing, columns) {
  const body = element("tbody"),
    title = element("h2");
  let by = null,
    way = 1;
  const show = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    const kept = rows.filter(row => words.every(word => Object.values(row).join(" ").toLowerCase().includes(word)));
    if (by) kept.sort((one, other) => way * String(one[by]).localeCompare(String(other[by]), "en", {numeric: true}));
    title.textContent = (kept.length < rows.length ? `${kept.length} of ` : "") + counted(rows, thing);
    body.replaceChildren(
      ...kept.map(row =>
        element("tr", {}, ...columns.map(([name, make]) => element("td", {}, make ? make(row) : row[name]))),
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
  return [title, element("table", {}, element("thead", {}, element("tr", {}, ...heads)), body)];
}

const search = element("input", {type: "search", placeholder: "Filter", "aria-label": "Filter"});
const runs = table(store.runs, "run", [
  ["name", null],
  ["verdict", verdictCell],
  ["rules", null],
  ["faults", null],
  ["mode", null],
  ["seed", null],
  ["stored", null],
  ["", actions],
]);
const campaigns = table(store.campaigns, "campaign", [
  ["name", null],
  ["verdict", verdictCell],
  ["seeds", null],
  ["stored", null],
]);
fill(
  document.getElementById("store"),
  element("h1", {}, store.store),
  element("p", {}, search),
  ...runs,
  ...(store.campaigns.length ? campaigns : []),
);
