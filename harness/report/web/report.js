"use strict";
/* The report page: the summary, the toolbar, the timeline and the selected event.
   Its data: {title, verdict, pictures: [{name, facts, notes: [text, ...], packed}, ...]}; a picture is packed as
   gzipped JSON in base 64, and unpacked when it is looked at (`picture.py` says what it holds). */

const KEYS =
  "Drag to move, Ctrl + wheel to zoom. Keys: ← → move, + − zoom, n and p next and previous step, v what led " +
  "to it, m violation, 0 whole run, / search.";

const report = JSON.parse(document.getElementById("data").textContent);
const places = Object.fromEntries(
  ["words", "tools", "legend", "canvas", "details", "keys"].map(id => [id, document.getElementById(id)]),
);
let timeline = null,
  shown = 0,
  violation = 0;

async function unpack(text) {
  const bytes = Uint8Array.from(atob(text), letter => letter.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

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
  violation = picture.violations[wanted.violation] ? wanted.violation : 0;
  timeline = new Timeline(places.canvas, picture, {
    chosen: position => choose(position, false),
    hovered: text => {
      places.keys.textContent = text || KEYS;
    },
  });
  writeWords(picture);
  writeTools(picture);
  legend(places.legend, timeline.paint, timeline.picture.nodes.length > 0);
  timeline.showViolation(picture.violations[violation] || null);
  places.canvas.setAttribute("aria-label", `Timeline of ${report.pictures[number].facts}`);
  if (wanted.to > wanted.from) timeline.show(wanted.from, wanted.to);
  const broken = picture.violations[violation];
  const event = picture.events[wanted.event]
    ? wanted.event
    : broken
      ? broken.events[broken.events.length - 1]
      : undefined;
  fill(places.details, element("p", {}, "Click an event to see its details."));
  if (event !== undefined) choose(event, false);
  document.documentElement.dataset.ready = "yes";
}

/** Select an event and show its details. */
function choose(position, moves = true) {
  if (position === undefined) return; // a long history may have dropped it
  const {picture} = timeline,
    event = picture.events[position];
  timeline.select(position, moves);
  const rows = [
    ["time", seconds(event[TIME], 1)],
    ["kind", event[TYPE]],
  ];
  const named = node => (picture.nodes.find(lane => lane.node === node) || {name: `node ${node}`}).name;
  if (event[NODE] !== null) rows.push(["node", named(event[NODE])]);
  if (event[PROCESS] !== null) rows.push(["process", event[PROCESS]]);
  if (event[KEY] !== null) rows.push(["key", event[KEY]]);
  if (event[ERROR] !== null) rows.push(["error", event[ERROR]]);
  if (event[EPOCHS]) rows.push(["epochs", epochWords(event[EPOCHS])]);
  if (event[VALUE] !== null && typeof event[VALUE] === "object" && !Array.isArray(event[VALUE]))
    for (const [name, value] of Object.entries(event[VALUE])) rows.push([spaced(name), plain(value)]);
  else if (event[VALUE] !== null) rows.push(["value", plain(event[VALUE])]);
  rows.push(["event", event[INDEX]]);
  fill(
    places.details,
    element("h2", {}, event[F]),
    picture.means[event[F]] ? element("p", {}, picture.means[event[F]]) : null,
    element("dl", {}, ...rows.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, value)])),
    element(
      "p",
      {},
      element(
        "a",
        {
          href: link(),
          onclick: pressed => {
            pressed.currentTarget.href = link();
          },
        },
        "Link to this event",
      ),
    ),
  );
}

/** Write the rule, the violation and what led to it. */
function writeWords(picture) {
  const broken = picture.violations[violation],
    verdict = element("span", {class: report.verdict}, report.verdict.toUpperCase());
  const step = (mark, kind, words, position) =>
    element(
      "li",
      {},
      element("span", {class: `pin ${kind}`}, mark),
      element("button", {class: "step", onclick: () => choose(position)}, words),
    );
  const {facts, notes} = report.pictures[shown];
  if (!broken) {
    fill(
      places.words,
      element("h1", {}, verdict, ` ${report.title}`),
      element("p", {class: "facts"}, facts),
      ...notes.map(note => element("p", {}, note)),
    );
    return;
  }
  const last = broken.events[broken.events.length - 1];
  const [decision, cause] = broken.headings || ["Violation", "What led to it"];
  fill(
    places.words,
    element("h1", {}, verdict, ` ${broken.rule} at ${seconds(broken.time_us)}`),
    element("p", {class: "facts"}, facts),
    ...notes.map(note => element("p", {}, note)),
    broken.means ? element("h2", {}, "Rule") : null,
    broken.means ? element("p", {}, broken.means) : null,
    element("h2", {}, decision),
    element("ol", {class: "decision"}, step("!", "broken", broken.message, last)),
    broken.because.length ? element("h2", {}, cause) : null,
    element("ol", {}, ...broken.because.map(([position, words], place) => step(place + 1, "", words, position))),
    stepByStep(broken.steps || []),
    ...orderWords(broken.orders || []),
  );
}

/** Return the chain of causes as a collapsed list, the latest first. */
function stepByStep(steps) {
  const describe = ([position, words]) =>
    position === null
      ? element("span", {class: "step"}, words)
      : element("button", {class: "step", onclick: () => choose(position)}, words);
  return steps.length
    ? element(
        "details",
        {},
        element("summary", {}, "Step by step, latest first"),
        element("ol", {}, ...steps.map(each => element("li", {}, describe(each)))),
      )
    : null;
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
  legend(places.legend, timeline.paint, timeline.picture.nodes.length > 0);
});
for (const [type, width] of [
  ["beforeprint", 1050],
  ["afterprint", 0],
])
  window.addEventListener(type, () => {
    document.documentElement.dataset.theme = width ? "light" : "";
    timeline.printing = width;
    timeline.resize();
    legend(places.legend, timeline.paint, timeline.picture.nodes.length > 0);
  });
open(address().picture in report.pictures ? address().picture : 0, address());
