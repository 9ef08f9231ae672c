"use strict";
/* The store page: tables of runs and campaigns, which can be sorted and filtered.
   Its data: {store, runs: [{name, verdict, rules, faults, engine, mode, seed, stored, replay}, ...], campaigns: [...]}. */

const store = JSON.parse(document.getElementById("data").textContent);

/** A row names at most this many rules or faults, until the reader asks for all. */
const FIRST_NAMES = 3;

function addressOf(row) {
  return `/runs/${encodeURIComponent(row.name)}`;
}

/** A list of names with commas between them. link: returns the address of one. */
function names(text, link = () => null) {
  const items = text.split(", ").map(name => element(link(name) ? "a" : "span", {href: link(name)}, name));
  const listed = some => some.flatMap((item, place) => (place ? [", ", item] : [item]));
  const others = items.slice(FIRST_NAMES);
  const fold = others.length ? folded(`${others.length} more`, ...listed(others)) : null;
  return text ? element("div", {}, ...listed(items.slice(0, FIRST_NAMES)), fold) : "";
}

function rulesCell(row) {
  if (row.verdict === "unreadable") return row.rules;
  const rules = names(row.rules, rule => `${addressOf(row)}/report#${new URLSearchParams({rule})}`);
  return row.changed ? element("div", {}, rules, row.changed) : rules;
}

/** The actions for a run: check it again, copy its replay command. */
function actions(row) {
  const check = button("Check again", async () => {
    check.textContent = "checking...";
    try {
      const answer = await fetch(`${addressOf(row)}/check`);
      const now = answer.ok ? await answer.json() : {verdict: "unreadable", rules: ""};
      check.textContent = `now ${now.verdict} ${now.rules}`;
    } catch {
      check.textContent = "The server has stopped; try again";
    }
  });
  const copy = copyButton("Copy replay command", row.replay);
  return element("span", {class: "actions", "aria-live": "polite"}, check, copy);
}

const runs = table(store.runs, "run", [
  ["name", row => element("a", {href: `${addressOf(row)}/report`}, row.name)],
  ["verdict", verdictCell],
  ["rules", rulesCell],
  ["faults", row => names(row.faults)],
  ["engine", null],
  ["mode", null],
  ["seed", null],
  ["stored", null],
  ["", actions],
]);
const campaigns = table(store.campaigns, "campaign", [
  ["name", row => element("a", {href: `/campaigns/${encodeURIComponent(row.name)}`}, row.name)],
  ["verdict", verdictCell],
  ["seeds", null],
  ["stored", null],
]);
fill(
  document.getElementById("store"),
  element("h1", {}, store.store),
  element("p", {class: "actions"}, search, ...FILTERED.map(name => columnFilter(name, store.runs))),
  ...(store.campaigns.length ? campaigns : []),
  ...runs,
);
