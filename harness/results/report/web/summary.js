"use strict";
/* What the terminal says of a run: its guarantees, why it is unknown, and what was not tried. See `run_summary.py`. */

/** Return the sections of a summary. Beside a violation, the guarantees are folded. */
function summarySections(summary, isFolded) {
  if (!summary) return [];
  const part = (id, title, items, draw) =>
    items.length ? element("section", {id}, element("h2", {}, title), draw(items)) : null;
  const lines = items => bullets(items.map(capital));
  const {consequences} = summary;
  const unknown = part("unknown", "What could not be checked", summary.unknown, causes =>
    element(
      "div",
      {},
      ...causes.map(cause => element("p", {}, element("strong", {}, ...withCode(capital(cause))))),
      consequences.length ? folded(counted(consequences.length, "consequence"), lines(consequences)) : null,
    ),
  );
  const parts = [
    part("program", "Your program", summary.program, claimCards),
    part("invariants", "The four invariants", summary.invariants, claimCards),
    summary.others.length ? folded("Further guarantees", claimCards(summary.others)) : null,
    part("losses", "By design", summary.by_design, lines),
    part("untried", "Not tried: the verdict says nothing about these", summary.untried, lines),
  ].filter(each => each !== null);
  return [unknown, ...(isFolded && parts.length ? [folded("What held, and what was not tried", ...parts)] : parts)];
}
