"use strict";
/* The report's state in the fragment of its address, so that Back, a reload and a copy keep it.
   `run` is the start of the history's digest, and `event` an index in that history, so a link keeps its meaning when the
   page gets a shrunk run. violation, step, from and to are numbers; a step counts from 1. `line` names a log line.
   Another page names a violation by its `rule`, and perhaps by its time, `at`. The other fields are the values of the
   controls with these ids. */

const CONTROLS = ["all-lanes", "all-messages", "node", "partition", "client", "search", "journal-search"];
/** Browsers limit how often the address may change, and a drag changes the view all the time. */
const REMEMBER_MS = 150;
let remembering = 0;

function address() {
  const given = [...new URLSearchParams(location.hash.slice(1))];
  return Object.fromEntries(given.map(([name, value]) => [name, [...CONTROLS, "rule", "run", "line"].includes(name) ? value : Number(value)]));
}

/** Return the parts of an address that name a run. The page of a foreign history has only one, without a name. */
function runPart(place) {
  return report.pictures[place].run ? {run: report.pictures[place].run} : {};
}

/** Return the place of the run that an address names, and what is left of the address if the page lacks that run. */
function wantedRun(wanted) {
  const own = report.own ?? 0;
  // Earlier releases named a run by its place, which shrinking changes.
  if (wanted.run === undefined && wanted.picture === undefined) return {place: own, wanted};
  const place = report.pictures.findIndex(each => each.run && each.run === wanted.run);
  if (place >= 0) return {place, wanted};
  const which = wanted.run ? `the run ${wanted.run}, which this report does not have` : "an earlier version of this report";
  return {place: own, wanted: {}, misfit: `This link is for ${which}. The report shows its own run from the start.`};
}

/** Return the fragment for the current view. withDefault: name the selected event even if the page has chosen it. */
function link(withDefault = false) {
  const {from, to} = timeline.view();
  const parts = {...runPart(shown), violation, from: Math.round(from), to: Math.round(to)};
  if (chosenStep !== null) parts.step = chosenStep + 1;
  if (timeline.selected !== null && (isChosen || withDefault)) parts.event = timeline.events[timeline.selected][INDEX];
  if (journal.anchor.line) parts.line = journal.anchor.line;
  for (const id of CONTROLS) {
    const control = document.getElementById(id);
    const value = control?.type === "checkbox" ? Number(control.checked) : control?.value;
    if (value) parts[id] = value;
  }
  return `#${new URLSearchParams(parts)}`;
}

/** Put the current view into the address. It replaces the entry in the browser's history. */
function remember() {
  if (document.documentElement.dataset.ready) history.replaceState(null, "", link());
}

function rememberSoon() {
  clearTimeout(remembering);
  if (document.documentElement.dataset.ready) remembering = setTimeout(remember, REMEMBER_MS);
}

/** Open another run or violation as a new entry in the browser's history. */
function visit(wanted) {
  remember();
  clearTimeout(remembering);
  location.hash = `#${new URLSearchParams(wanted)}`;
}

/** Give the controls the values that an address has. */
function restoreControls(wanted) {
  for (const id of CONTROLS.filter(id => wanted[id] && document.getElementById(id))) {
    const control = document.getElementById(id);
    if (control.type === "checkbox") control.checked = true;
    else control.value = wanted[id];
    if (control.type === "checkbox" || control.value) control.dispatchEvent(new Event(control.type === "search" ? "input" : "change"));
  }
}

/** Return the place of the violation that an address names, or else of the one that was varied, or the first. */
function wantedViolation(violations, wanted) {
  const places = [
    violations[wanted.violation] ? wanted.violation : -1,
    violations.findIndex(each => each.rule === wanted.rule && each.time_us === wanted.at),
    violations.findIndex(each => each.rule === wanted.rule),
    violations.findIndex(each => each.experiments),
  ];
  return places.find(place => place >= 0) ?? 0;
}
