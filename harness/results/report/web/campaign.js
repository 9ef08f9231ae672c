"use strict";
/* A campaign's page: its claims, and the checks of every rule.
   Its data: {name, verdict, seeds, claims: [{claim, status, shown}, ...], rules: [{rule, checked, ...}, ...]}. */

const campaign = JSON.parse(document.getElementById("data").textContent);

const claims = table(campaign.claims, "claim", [
  ["claim", null],
  ["status", null],
  ["shown", null],
]);
const rules = table(campaign.rules, "rule", [
  ["rule", null],
  ["checked", row => row.checked.toLocaleString("en")],
  ["skipped", row => row.skipped.toLocaleString("en")],
  ["share", null],
  ["reasons", null],
]);
fill(
  document.getElementById("store"),
  element("h1", {}, campaign.name),
  element("p", {}, verdictCell(campaign), `: ${campaign.seeds}. `, element("a", {href: "/"}, "All runs")),
  ...(campaign.claims.length
    ? [element("p", {}, search), ...claims, ...rules]
    : [element("p", {}, "An earlier release stored this campaign without its claims.")]),
);
