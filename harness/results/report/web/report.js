"use strict";
/* The report page: the summary, the toolbar, the timeline and the selected event.
   Its data: {title, changed, verdict, home, own, pictures: [{name, run, facts, notes: [text, ...], summary, packed}, ...]}.
   A run's picture also has `settings`, a list of lines, and `commands`, each as [its button's words, the command].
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
  chosenStep = null,
  /** The reader or the address has selected the event, and not the page. */
  isChosen = false;

/** Show what the address names. */
async function open() {
  const {place, wanted, misfit} = wantedRun(address()),
    focused = document.activeElement.id;
  delete document.documentElement.dataset.ready;
  shown = place;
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
  const lacking = showWanted(picture, broken, wanted);
  if (misfit || lacking) {
    places.words.prepend(element("p", {id: "misfit", role: "alert"}, misfit || lacking));
    window.scrollTo(0, 0);
  }
  if (focused) document.getElementById(focused)?.focus({preventScroll: true});
  document.documentElement.dataset.ready = "yes";
}

/** Select the step, event or log line of an address, or else the decisive event. Return what the run lacks, if anything. */
function showWanted(picture, broken, wanted) {
  const position = picture.events.findIndex(event => event[INDEX] === wanted.event),
    step = broken?.steps[wanted.step - 1];
  // Another release may explain the run by other steps. The event decides then.
  const fitsStep = step && (wanted.event === undefined || step.events.includes(position));
  if (fitsStep) chooseStep(step);
  else if (position >= 0) choose(position);
  else {
    choose(decisiveEvent(picture, broken), {moves: false});
    isChosen = false;
  }
  if (wanted.line && !journal.showLine(wanted.line)) return "This link names a log line that this report does not have.";
  if (wanted.rule && broken?.rule !== wanted.rule) return `This link names ${wanted.rule}, which this run does not break.`;
  if (fitsStep || position >= 0) return null;
  if (wanted.event !== undefined) return `This link names event ${wanted.event}, which this report does not have.`;
  return wanted.step === undefined ? null : `This link names step ${wanted.step}, which this violation does not have.`;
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
  isChosen = true;
  if (moves && !timeline.rowOf(position)) restoreControls({"all-lanes": "1"});
  timeline.select(position, moves);
  if (moves) keepFocusVisible();
  journal[followed ? "goTo" : "mark"]({time: timeline.events[position][TIME], position});
  writeEvent(timeline.picture, timeline.events[position]);
  remember();
}

/** The page has scrolled to the timeline. If that has hidden what had the focus, the timeline takes it. */
function keepFocusVisible() {
  const {top, bottom} = document.activeElement.getBoundingClientRect();
  if (document.activeElement !== document.body && (bottom < 0 || top > window.innerHeight))
    places.canvas.focus({preventScroll: true});
}

function chooseStep(step) {
  const place = timeline.violation.steps.indexOf(step);
  if (step.events.length) return choose(step.events.at(-1), {step: place});
  chosenStep = place;
  timeline.select(null);
  timeline.reveal(step.time_us, timeline.rowOfStep(step));
  keepFocusVisible();
  journal.goTo({time: step.time_us});
  writeMessage(timeline.picture, step);
  return remember();
}

/** Show a quoted log line among its neighbours. */
function chooseQuote({time_us, who, text}) {
  const beginning = `${who}: ${text.replace(/\.\.\.$/, "")}`;
  const found = journal.entries.find(entry => entry.time === time_us && entry.text.replace(/\s+/g, " ").startsWith(beginning));
  journal.search.value = "";
  if (found) journal.showLine(found.line);
  else journal.goTo({time: time_us});
  remember();
}

document.addEventListener("keydown", event => {
  const typing = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement;
  if (typing && event.key === "Escape") {
    event.preventDefault(); // the browser would clear the search
    (event.target === journal.search ? journal.list : places.canvas).focus({preventScroll: true});
    return;
  }
  if (typing || event.ctrlKey || event.metaKey || event.altKey || !keys[event.key] || !timeline) return;
  keys[event.key]();
  event.preventDefault();
});
// In a narrow window the details cover the lower part, where the browser would put what gets the focus.
places.canvas.addEventListener("keyup", event => {
  if (event.key === "Tab" && places.canvas.getBoundingClientRect().top > window.innerHeight / 3) places.tools.scrollIntoView();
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
