"use strict";
/* The store page: tables of runs and campaigns, which can be sorted and filtered.
   Its data: {store, runs: [{name, verdict, rules, faults, mode, seed, stored, replay}, ...], campaigns: [...]}. */

const store = JSON.parse(document.getElementById("data").textContent);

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
  ["name", row => element("a", {href: `/campaigns/${encodeURIComponent(row.name)}`}, row.name)],
  ["verdict", verdictCell],
  ["seeds", null],
  ["stored", null],
]);
fill(
  document.getElementById("store"),
  element("h1", {}, store.store),
  element("p", {}, search),
  ...(store.campaigns.length ? campaigns : []),
  ...runs,
);
