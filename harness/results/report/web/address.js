"use strict";
/* The report's state in the fragment of its address, so that Back, a reload and a copy keep it.
   picture, violation, step, event, from and to are numbers; a step counts from 1. Another page names a violation by its
   `rule`, and perhaps by its time, `at`. The other fields are the values of the controls with these ids. */

const CONTROLS = ["all-lanes", "all-messages", "node", "partition", "client", "search", "journal-search"];
/** Browsers limit how often the address may change, and a drag changes the view all the time. */
const REMEMBER_MS = 150;
let remembering = 0;

function address() {
  const given = [...new URLSearchParams(location.hash.slice(1))];
  return Object.fromEntries(given.map(([name, value]) => [name, [...CONTROLS, "rule"].includes(name) ? value : Number(value)]));
}

/** Return the fragment for the current view. */
function link() {
  const {from, to} = timeline.view();
  const parts = {picture: shown, violation, from: Math.round(from), to: Math.round(to)};
  if (chosenStep !== null) parts.step = chosenStep + 1;
  else if (timeline.selected !== null) parts.event = timeline.selected;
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
