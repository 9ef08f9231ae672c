"use strict";
/* The report page: the summary, the toolbar, the timeline and the selected event.
   Its data: {title, changed, verdict, home, own, pictures: [{name, facts, notes: [text, ...], summary, packed}, ...]}.
   `own` is the place of the run that the page belongs to, and `home` the address of the list of runs. A picture is packed as
   gzipped JSON in base 64, and unpacked when it is looked at (`picture.py` says what it holds).
   `frames` may have a page for each picture, which draws its violations of linearizability. */

const KEYS =
  "Drag to move, Ctrl + wheel to zoom. Keys: ← → move, + − zoom, n and p next and previous step, v what led " +
  "to it, m violation, 0 whole run, / search.";

const report = JSON.parse(document.getElementById("data").textContent);
const places = Object.fromEntries(
  ["words", "panels", "tools", "legend", "canvas", "details", "keys", "journal"].map(id => [id, document.getElementById(id)]),
);
let timeline = null,
  journal = null,
  shown = 0,
  violation = 0,
  /** The place of the selected step among those of the violation, or null. */
  chosenStep = null;

/** Show what the address names. */
async function open() {
  const wanted = address(),
    focused = document.activeElement.id;
  delete document.documentElement.dataset.ready;
  shown = wanted.picture in report.pictures ? wanted.picture : (report.own ?? 0);
  const picture = await unpack(report.pictures[shown].packed);
  if (timeline) timeline.close();
  clock.own = Boolean(picture.own_time);
  violation = wantedViolation(picture.violations, wanted);
  chosenStep = null;
  timeline = new Timeline(places.canvas, picture, {
    chosen: position => choose(position, {moves: false}),
    hovered: text => {
      places.keys.textContent = text || KEYS;
    },
    arranged: each => legend(places.legend, each),
    moved: rememberSoon,
  });
  const broken = picture.violations[violation];
  journal = new Journal(places.journal, picture);
  writeWords(picture);
  writePanels(broken);
  writeLinearization(report.frames?.[shown]);
  writeTools(picture);
  timeline.showViolation(broken || null);
  places.canvas.setAttribute("aria-label", `Timeline of ${report.pictures[shown].facts}`);
  restoreControls(wanted);
  if (wanted.to > wanted.from) timeline.show(wanted.from, wanted.to);
  fill(places.details, element("p", {}, "Click an event to see its details."));
  if (broken?.steps[wanted.step - 1]) chooseStep(broken.steps[wanted.step - 1]);
  else if (picture.events[wanted.event]) choose(wanted.event, {moves: wanted.event !== decisiveEvent(picture, broken)});
  else choose(decisiveEvent(picture, broken), {moves: false});
  if (focused) document.getElementById(focused)?.focus({preventScroll: true});
  document.documentElement.dataset.ready = "yes";
}

/** The last event of a violation may only mark a deadline, so the last step that has an event then says more. */
function decisiveEvent(picture, broken) {
  const steps =
    broken && !broken.headings && picture.events[broken.events.at(-1)]?.[TYPE] === "fault" ? broken.steps : [];
  return steps.flatMap(step => step.events).at(-1) ?? broken?.events.at(-1);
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

/** Select an event and show its details. moves: bring it into view. followed: the journal goes there too. */
function choose(position, {moves = true, followed = true, step = null} = {}) {
  if (position === undefined) return; // a long history may have dropped it
  chosenStep = step;
  if (moves && !timeline.rowOf(position)) restoreControls({"all-lanes": "1"});
  timeline.select(position, moves);
  if (followed) journal.goTo({time: timeline.events[position][TIME], position});
  writeEvent(timeline.picture, timeline.events[position]);
  remember();
}

function chooseStep(step) {
  const place = timeline.violation.steps.indexOf(step);
  if (step.events.length) return choose(step.events.at(-1), {step: place});
  chosenStep = place;
  timeline.select(null);
  timeline.reveal(step.time_us, timeline.rowOfStep(step));
  journal.goTo({time: step.time_us});
  writeMessage(timeline.picture, step);
  return remember();
}

/** Show a quoted log line among its neighbours. */
function chooseQuote({time_us, who, text}) {
  journal.search.value = "";
  journal.anchor = {time: time_us, text: `${who}: ${text.replace(/\.\.\.$/, "")}`};
  journal.filter();
  journal.list?.focus();
}

document.addEventListener("keydown", event => {
  const typing = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement;
  if (typing || event.ctrlKey || event.metaKey || event.altKey || !keys[event.key] || !timeline) return;
  keys[event.key]();
  event.preventDefault();
});
window.addEventListener("hashchange", open);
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
open();
