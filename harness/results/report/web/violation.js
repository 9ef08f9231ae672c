"use strict";
/* The parts of an explanation that the report of a run and the page of a campaign share. */

/** So many differing entries show at first, so that the steps stay on the first screen. */
const FIRST_ENTRIES = 3;
const STATUS_MARKS = {held: "✓", violated: "✕", unknown: "?"};

function note(text) {
  return element("p", {class: "facts"}, ...withCode(text));
}

function claimCards(claims) {
  const card = claim =>
    element(
      "div",
      {class: "claim", "data-status": claim.status},
      element("h3", {}, capital(claim.title)),
      element("strong", {}, `${STATUS_MARKS[claim.status] || "○"} ${claim.status}`),
      claim.statement ? note(claim.statement) : null,
      ...claim.evidence.map(line => element("p", {}, capital(line))),
      claim.checked ? note(claim.checked) : null,
    );
  return element("div", {class: "claims"}, ...claims.map(card));
}

function capital(text) {
  return unbroken(text.charAt(0).toUpperCase() + text.slice(1));
}

/** Keep a time and its unit on one line. */
function unbroken(text) {
  return text.replace(/(\d) s\b/g, "$1\u00a0s");
}

/** The badge of a step or, with "!", of the violation. */
function badge(mark) {
  return element("span", {class: mark === "!" ? "pin broken" : "pin"}, mark);
}

/** The cluster's state and the operations in progress, just before the wrong decision. */
function situationWords(before, heading = "h2") {
  if (!before) return [];
  const lines = [...before.state, ...before.in_progress.map(line => `In progress: ${line}`)];
  return [element(heading, {}, `Just before step ${before.step}`), bullets(lines)];
}

/** One step with its remarks. onChoose: called with the step when the reader clicks it. */
function stepItem(step, index, onChoose = null) {
  const [, words, time] = step.words.match(/^(.*?),?(?: at (\d+\.\d+ s))?$/s);
  const remarks = step.remarks.map(remark => `${capital(remark)}.`).join(" ");
  return element(
    "li",
    {class: step.kind},
    badge(index + 1),
    element("time", {}, time || seconds(step.time_us)),
    element(
      "div",
      {},
      onChoose ? button(capital(words), () => onChoose(step), {class: "step"}) : capital(words),
      remarks ? element("p", {class: "remarks"}, remarks) : null,
    ),
  );
}

/** The log lines that an explanation quotes. onChoose: called with one when the reader clicks it. */
function quotedLines(quotes, heading = "h2", onChoose = null) {
  if (!quotes?.length) return [];
  const item = quote => {
    const words = element("code", {}, `${quote.who}: ${quote.text}`);
    const content = onChoose ? button(words, () => onChoose(quote), {class: "step"}) : words;
    return element("li", {}, badge(quote.step), element("time", {}, seconds(quote.time_us)), element("div", {}, content));
  };
  return [element(heading, {}, "Logged near these steps"), element("ol", {class: "steps quotes"}, ...quotes.map(item))];
}

/** The commonest errors and warnings about a violation's objects. onChoose: as for `quotedLines`. */
function frequentLines(lines, heading = "h2", onChoose = null) {
  if (!lines?.length) return [];
  const item = line => {
    const words = element("code", {}, `${line.who}: ${line.text}`);
    const content = onChoose ? button(words, () => onChoose(line), {class: "step"}) : words;
    return element("li", {}, `${counted(line.times, "time")} from ${seconds(line.time_us)}: `, content);
  };
  return [element(heading, {}, "Errors and warnings in the logs"), element("ul", {class: "frequent"}, ...lines.map(item))];
}

function bullets(lines) {
  return element("ul", {}, ...lines.map(line => element("li", {}, ...withCode(unbroken(line)))));
}

/** The terms of a list that name an application's affected records, and the source lines that handled the first. */
function recordTerms({keys = [], sources = []}) {
  const term = (title, texts) =>
    texts.length ? [element("dt", {}, title), element("dd", {}, ...texts.map(text => element("code", {}, text)))] : [];
  return [...term(keys.length > 1 ? "Record keys" : "Record key", keys), ...term("Your code", sources)];
}

/** The entries in which two nodes differ, or why they are not known. */
function differenceTable(difference, heading = "h2") {
  if (!difference) return [];
  const {sides, entries, total, note} = difference;
  const rows = entries.map(([name, ...values]) =>
    element("tr", {}, element("td", {}, name), ...values.map((value, side) => element("td", {"data-label": sides[side]}, value))),
  );
  const head = element("thead", {}, element("tr", {}, ...["entry", ...sides].map(text => element("th", {}, text))));
  return [
    element(heading, {}, total > rows.length ? `What differs: ${rows.length} of ${total} entries` : "What differs"),
    rows.length ? element("table", {class: "difference stacks"}, head, element("tbody", {}, ...rows)) : null,
    showAllButton(rows, FIRST_ENTRIES),
    note ? element("p", {}, `${capital(note)}.`) : null,
  ];
}
