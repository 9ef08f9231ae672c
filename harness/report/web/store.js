"use strict";
/* The store: tables of runs and campaigns, sorted by a click on a head, filtered by words.
   Its data: {store, runs: [{name, verdict, rules, faults, mode, seed, stored, replay}, ...], campaigns: [...]}. */

const store = JSON.parse(document.getElementById("data").textContent);

/** How many there are, in words. */
function counted(rows, thing) {
  return `${rows.length} ${thing}${rows.length === 1 ? "" : "s"}`;
}

/** The verdict, in its colour. */
function verdictCell(row) {
  return element("strong", {class: row.verdict}, row.verdict);
}

/** What can be done with a run: read its report, judge it again, copy the line that replays it. */
function actions(row) {
  const address = `/runs/${encodeURIComponent(row.name)}`;
  const judge = element("button", {type: "button"}, "Judge again");
  judge.addEventListener("click", async () => {
    judge.disabled = true;
    judge.textContent = "judging...";
    const answer = await fetch(`${address}/check`);
    const now = answer.ok ? await answer.json() : {verdict: "unreadable", rules: ""};
    judge.textContent = `now ${now.verdict} ${now.rules}`;
    judge.disabled = false;
  });
  const copy = element("button", {type: "button", title: row.replay}, "Copy replay line");
  copy.addEventListener("click", async () => {
    await navigator.clipboard.writeText(row.replay);
    copy.textContent = "Copied";
  });
  return element("span", {class: "actions"}, element("a", {href: `${address}/report`}, "Report"), judge, copy);
}

/** A table that its user sorts, below how many it shows.
    columns: [head, how a row's cell is made, or null: the row's field of that name]. */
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
