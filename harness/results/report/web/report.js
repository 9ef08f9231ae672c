"use strict";
/* The report page: the summary, the toolbar, the timeline and the selected event.
   Its data: {title, changed, verdict, pictures: [{name, facts, notes: [text, ...], packed}, ...]}; a picture is packed as
   gzipped JSON in base 64, and unpacked when it is looked at (`picture.py` says what it holds).
   `frames` may have a page for each picture, which draws its violations of linearizability. */

const KEYS =
  "Drag to move, Ctrl + wheel to zoom. Keys: ← → move, + − zoom, n and p next and previous step, v what led " +
  "to it, m violation, 0 whole run, / search.";

const report = JSON.parse(document.getElementById("data").textContent);
const places = Object.fromEntries(
  ["words", "panels", "tools", "legend", "canvas", "details", "keys"].map(id => [id, document.getElementById(id)]),
);
let timeline = null,
  shown = 0,
  violation = 0;

/** Parse the URL's fragment: picture, violation, event, from, to. */
function address() {
  return Object.fromEntries(
    [...new URLSearchParams(location.hash.slice(1))].map(([name, value]) => [name, Number(value)]),
  );
}

/** Return a URL fragment for the current view, for sharing. */
function link() {
  const {from, to} = timeline.view();
  const parts = {picture: shown, violation, from: Math.round(from), to: Math.round(to)};
  if (timeline.selected !== null) parts.event = timeline.selected;
  return `#${new URLSearchParams(parts)}`;
}

async function open(number, wanted = {}) {
  const picture = await unpack(report.pictures[number].packed);
  if (timeline) timeline.close();
  shown = number;
  clock.own = Boolean(picture.own_time);
  const explained = picture.violations.findIndex(each => each.experiments);
  violation = picture.violations[wanted.violation] ? wanted.violation : Math.max(explained, 0);
  timeline = new Timeline(places.canvas, picture, {
    chosen: position => choose(position, false),
    hovered: text => {
      places.keys.textContent = text || KEYS;
    },
    arranged: each => legend(places.legend, each),
  });
  writeWords(picture);
  writePanels(picture.violations[violation]);
  writeLinearization(report.frames?.[number]);
  writeTools(picture);
  timeline.showViolation(picture.violations[violation] || null);
  places.canvas.setAttribute("aria-label", `Timeline of ${report.pictures[number].facts}`);
  if (wanted.to > wanted.from) timeline.show(wanted.from, wanted.to);
  const broken = picture.violations[violation];
  // The last event of a violation may only mark a deadline, so the last step that has an event says more.
  const steps =
    broken && !broken.headings && picture.events[broken.events.at(-1)]?.[TYPE] === "fault" ? broken.steps : [];
  const event = picture.events[wanted.event]
    ? wanted.event
    : (steps.flatMap(step => step.events).at(-1) ?? broken?.events.at(-1));
  fill(places.details, element("p", {}, "Click an event to see its details."));
  if (event !== undefined) choose(event, false);
  document.documentElement.dataset.ready = "yes";
}

/** Show the page that draws the keys which are not linearizable, if the run has one. */
function writeLinearization(encoded) {
  const place = document.getElementById("linearization");
  if (!encoded) return fill(place);
  const srcdoc = new TextDecoder().decode(Uint8Array.from(atob(encoded), letter => letter.charCodeAt(0)));
  const frame = element("iframe", {title: "The operations that are not linearizable", srcdoc});
  frame.addEventListener("load", () => {
    const body = frame.contentDocument.body;
    const fit = () => (frame.height = body.offsetHeight + 4);
    new frame.contentWindow.ResizeObserver(() => setTimeout(fit)).observe(body);
  });
  return fill(place, frame);
}

/** Select an event and show its details. */
function choose(position, moves = true) {
  if (position === undefined) return; // a long history may have dropped it
  timeline.select(position, moves);
  writeEvent(timeline.picture, timeline.events[position]);
}

function chooseStep(step) {
  if (step.events.length) return choose(step.events.at(-1));
  timeline.select(null);
  return writeMessage(timeline.picture, step);
}

document.addEventListener("keydown", event => {
  const typing = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement;
  if (typing || event.ctrlKey || event.metaKey || event.altKey || !keys[event.key] || !timeline) return;
  keys[event.key]();
  event.preventDefault();
});
window.addEventListener("hashchange", () =>
  open(address().picture in report.pictures ? address().picture : 0, address()),
);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
  timeline.resize();
  legend(places.legend, timeline);
});
for (const [type, width] of [
  ["beforeprint", 1050],
  ["afterprint", 0],
])
  window.addEventListener(type, () => {
    document.documentElement.dataset.theme = width ? "light" : "";
    timeline.printing = width;
    timeline.resize();
    legend(places.legend, timeline);
  });
open(address().picture in report.pictures ? address().picture : 0, address());
