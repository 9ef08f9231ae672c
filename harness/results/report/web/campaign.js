"use strict";
/* A campaign's page. `campaign/sections.py` says what its data holds. */

const campaign = JSON.parse(document.getElementById("data").textContent);
/** So many causes are explained at once. The others are folded. */
const OPEN_FAILURES = 3;
/** A longer list of shrunk faults is folded. */
const OPEN_FAULTS = 5;

function section(id, title, lead, ...content) {
  return element("section", {id}, element("h2", {}, title), lead ? note(lead) : null, ...content);
}

function headline() {
  return element(
    "header",
    {class: campaign.verdict},
    element(
      "p",
      {class: "facts"},
      `Fencepost · ${campaign.name} `,
      campaign.home ? homeLink(campaign.home) : null,
    ),
    element("h1", {}, element("span", {class: campaign.verdict}, campaign.verdict.toUpperCase()), ` ${campaign.headline}`),
    ...campaign.setup.map(line => note(line)),
    ...campaign.notes.map(line => element("p", {class: "caveat"}, ...withCode(capital(line)))),
    ...seedGrid(campaign.grid),
  );
}

function explanation(violation) {
  if (!violation) return [note("These runs are no longer in the store, or there were too many to read.")];
  return [
    element("p", {class: "message"}, unbroken(violation.message)),
    element("dl", {class: "lead"}, ...recordTerms(violation)),
    ...violation.causes.map(line => element("p", {}, ...withCode(capital(line)))),
    ...differenceTable(violation.difference, "h4"),
    violation.steps.length ? element("h4", {}, "What came before") : null,
    element("ol", {class: "steps"}, ...violation.steps.map((step, index) => stepItem(step, index))),
    ...frequentLines(violation.frequent_lines, "h4"),
    ...quotedLines(violation.log_lines, "h4"),
    ...situationWords(violation.before, "h4"),
  ];
}

function failureCard(failure, index) {
  const unlisted = failure.total - failure.seeds.length;
  const seeds = failure.seeds.map(seed => element(seed.report ? "a" : "span", {href: seed.report}, seed.name));
  const side = element(
    "aside",
    {},
    failure.report ? element("a", {class: "open", href: failure.report}, "Open the report") : null,
    element("h4", {}, "Failed in"),
    element("p", {class: "chips"}, ...seeds, unlisted ? `and ${number(unlisted)} more` : null),
    element("h4", {}, "Shrunk faults"),
    note(failure.shrunk || "This failure was not shrunk."),
    failure.faults.length > OPEN_FAULTS
      ? folded(counted(failure.faults.length, "fault"), bullets(failure.faults))
      : bullets(failure.faults),
    ...(failure.replay ? [element("h4", {}, "Replay"), element("code", {}, failure.replay)] : []),
  );
  return element(
    "details",
    {class: "failure", open: index < OPEN_FAILURES},
    element(
      "summary",
      {},
      element("h3", {}, failure.title),
      element("span", {class: "facts"}, ` in ${counted(failure.total, "run")}`),
      failure.violation?.means ? element("span", {class: "statement"}, failure.violation.means) : null,
    ),
    element("div", {class: "sides"}, element("div", {}, ...explanation(failure.violation)), side),
  );
}

function lossList(losses) {
  if (!losses) return [element("p", {}, "This summary does not record them.")];
  const rows = losses.rows.map(loss =>
    element(
      "div",
      {class: "caveat"},
      element("p", {}, element("strong", {}, loss.amount), `: ${loss.reason}`),
      note(loss.description),
    ),
  );
  return [
    ...(rows.length ? rows : [element("p", {}, "No acknowledged record or commit was lost by design.")]),
    ...(losses.findings.length ? [element("h4", {}, "Not counted as violations"), bullets(losses.findings)] : []),
  ];
}

function untriedLists({lines, lists}) {
  const folds = Object.entries(lists).map(([title, names]) => folded(`${title} (${names.length})`, bullets(names)));
  if (lines.length || folds.length) return [bullets(lines.map(capital)), ...folds];
  return [element("p", {}, "Each selected kind of fault, operation, fencing check and rule came up at least once.")];
}

function failoverGrid({title, totals, alone, rows}, kinds) {
  const cell = (one, colspan = 1) =>
    element("td", {colspan}, one && seedSquare({state: one.state, title: `${one.name}: ${one.state}`, report: one.report}));
  const row = (step, index) =>
    element(
      "tr",
      {},
      element("td", {class: "facts"}, index + 1),
      element("td", {class: "facts"}, seconds(step.time_us)),
      element("th", {scope: "row"}, step.words),
      ...step.cells.map(one => cell(one)),
    );
  const heads = ["Step", "Time", "What happens", ...kinds].map(name => element("th", {scope: "col"}, name));
  const first = alone && element("tr", {}, element("td", {colspan: 3}, "Without a further fault"), cell(alone, kinds.length));
  const states = Object.entries(totals).map(([state, total]) => `${number(total)} ${state}`);
  const grid = folded(
    `${title}: ${counted(rows.length, "step")}; ${states.join(", ") || "it did not happen"}`,
    element("div", {class: "swept"}, element("table", {}, element("tr", {}, ...heads), first, ...rows.map(row))),
  );
  grid.open = Boolean(totals.invalid || totals.unknown);
  return grid;
}

function sweepSection({kinds, lines, failovers}) {
  const states = ["valid", "invalid", "unknown", "not fired", "not run"];
  if (failovers.some(failover => failover.totals["not counted"])) states.push("not counted");
  return section(
    "sweep",
    "Steps and faults of each failover",
    lines.map(line => `${capital(line)}.`).join(" "),
    element(
      "p",
      {class: "facts legend small"},
      ...states.map(state => element("span", {}, seedSquare({state}), state)),
      "Steps of one node in one instant share the cases that hit the node.",
    ),
    ...failovers.map(failover => failoverGrid(failover, kinds)),
  );
}

function ruleRow(rule) {
  return element(
    "div",
    {class: "rule"},
    element("strong", {class: rule.violated ? "invalid" : null}, rule.rule),
    element("div", {}, rule.statement, rule.skipped ? note(rule.skipped) : null),
    note(
      (rule.violated ? `${counted(rule.violated, "violation")}, ` : "") +
        (rule.checked ? counted(rule.checked, "check") : "not tried"),
    ),
  );
}

const {failures, unknown, program, others, rules} = campaign;
fill(
  document.getElementById("store"),
  headline(),
  failures.length ? section("failures", "Failures, by cause", null, ...failures.map(failureCard)) : null,
  unknown.length ? section("unknown", "What could not be checked", null, bullets(unknown)) : null,
  campaign.baseline ? section("baseline", "Compared with Kafka", null, ...baselineSection(campaign.baseline)) : null,
  campaign.sweep ? sweepSection(campaign.sweep) : null,
  program.length ? section("program", "Your program", null, claimCards(program)) : null,
  section(
    "invariants",
    "The four invariants",
    null,
    claimCards(campaign.invariants),
    ...(others.length ? [element("h4", {}, "Further guarantees"), claimCards(others)] : []),
  ),
  element(
    "div",
    {class: "halves"},
    section("faults", "Faults, by kind and role", campaign.faults.summary, ...faultTable(campaign.faults)),
    section("failovers", "Time without an active controller", null, ...failoverChart(campaign.failovers)),
  ),
  element(
    "div",
    {class: "halves"},
    section("losses", "Losses by design", "Kafka allows these with the runs' settings and faults.", ...lossList(campaign.losses)),
    section("untried", "Not tried", "The verdict says nothing about these.", ...untriedLists(campaign.untried)),
  ),
  rules.length
    ? section("rules", "Rules", null, folded(`${counted(rules.length, "rule")} and their checks`, ...rules.map(ruleRow)))
    : null,
  element("footer", {}, note("This page needs no network. Its links to reports need the runs' folders beside it.")),
);

/** Keep in the address which folds are open, by their places on the page. */
function rememberFolds() {
  const folds = [...document.querySelectorAll("details")];
  const wanted = new URLSearchParams(location.hash.slice(1)).get("open")?.split("-");
  const openPlaces = () => folds.flatMap((fold, place) => (fold.open ? [place] : [])).join("-");
  const usual = openPlaces();
  folds.forEach((fold, place) => {
    if (wanted) fold.open = wanted.includes(String(place));
    fold.addEventListener("toggle", () => {
      if (location.hash || openPlaces() !== usual) history.replaceState(null, "", `#open=${openPlaces()}`);
    });
  });
}

rememberFolds();
document.documentElement.dataset.ready = "yes";
