"use strict";
/* The top of the page: the rule, the violation, the steps that led to it, and the experiments. */

/** Write the top of the page. */
function writeWords(picture) {
  const broken = picture.violations[violation],
    {facts, settings = [], commands = [], notes, summary} = report.pictures[shown];
  const size = summary?.size ? `: ${summary.size}` : "";
  const title = (broken ? `${broken.rule} at ${seconds(broken.time_us)}` : report.title + size) + (report.changed ?? "");
  const head = [
    element(
      "div",
      {class: "title"},
      element("h1", {}, element("span", {class: report.verdict}, report.verdict.toUpperCase()), ` ${title}`),
      element("span", {class: "choices"}, ...choices(picture)),
    ),
    element("p", {class: "facts"}, ...(report.home ? [homeLink(report.home), " · "] : []), ...withCode(facts)),
    commands.length
      ? element(
          "div",
          {class: "actions facts", "aria-live": "polite"},
          ...commands.map(([words, command]) => copyButton(words, command)),
          settings.length ? folded("All settings", bullets(settings)) : null,
        )
      : null,
    ...notes.map(note => element("p", {}, ...withCode(note))),
  ];
  if (!broken) return fill(places.words, ...head, ...summarySections(summary, false));
  const [what, why] = broken.headings || [
    "Violation",
    broken.has_story ? "What happened to the first record" : broken.experiments?.length ? "What led to it" : "What came before",
  ];
  const show = () => choose(broken.events.at(-1)),
    message = element("button", {class: "step", onclick: show}, unbroken(broken.message));
  const chain = element(
    "section",
    {},
    element(
      "dl",
      {class: broken.headings ? "lead long" : "lead"},
      ...recordTerms(broken),
      ...(broken.means ? [element("dt", {}, "Rule"), element("dd", {}, broken.means)] : []),
      element("dt", {class: "invalid"}, what),
      element("dd", {class: "violation"}, message),
    ),
    ...differenceTable(broken.difference),
    broken.steps.length ? element("h2", {}, why) : null,
    element("ol", {class: "steps"}, ...broken.steps.map((step, index) => stepItem(step, index, chooseStep))),
    ...frequentLines(broken.frequent_lines, "h2", chooseQuote),
    ...quotedLines(broken.log_lines, "h2", chooseQuote),
    ...situationWords(broken.before),
    ...(broken.faults?.length ? [element("h2", {}, "Faults that may matter"), bullets(broken.faults)] : []),
    ...(broken.logged?.length
      ? [element("h2", {}, "The error that it logged"), element("pre", {}, broken.logged.join("\n"))]
      : []),
    ...orderWords(broken.orders || []),
  );
  const side = broken.headings || broken.has_story ? null : experimentWords(broken);
  return fill(places.words, ...head, element("div", {class: side ? "columns" : ""}, chain, side), ...summarySections(summary, true));
}

/** The results of the experiments, and where the run diverges from the nearest one that passes. */
function experimentWords({experiments, untried, parting}) {
  const heading = element("h2", {}, "Experiments");
  if (!experiments?.length) {
    const why = untried
      ? "This run is too large to be varied; fencepost shrink makes it small enough."
      : experiments
        ? "The run has no fault or operation to vary."
        : "This violation was not replayed or varied.";
    const claim = "The steps are related events; no experiment has shown that they are its cause.";
    return element("aside", {}, heading, element("p", {}, `${why} ${claim}`));
  }
  const list = (title, outcome, words) => {
    const found = experiments.filter(each => each.outcome === outcome);
    return found.length ? [element("h3", {}, title), bullets(found.map(words))] : [];
  };
  return element(
    "aside",
    {},
    heading,
    ...list("The run passes", "passes", each => each.change),
    ...list("It still fails", "fails", each => each.change),
    ...list("It breaks another rule", "fails otherwise", each => `${each.change}: ${each.rules.join(", ")}`),
    untried ? element("p", {}, `${untried} more would have taken too long.`) : null,
    ...(parting
      ? [
          element("h2", {}, `The runs diverge at ${seconds(parting.time_us)}`),
          element("p", {}, `The nearest passing run is the one ${parting.run}.`),
          ...(parting.failing.length ? [element("h3", {}, "Only in this run"), bullets(parting.failing)] : []),
          ...(parting.passing.length ? [element("h3", {}, "Only in the passing run"), bullets(parting.passing)] : []),
        ]
      : []),
  );
}
