"use strict";
/* The toolbar (run, violation, zoom, filters, search) and the keyboard shortcuts. */

/** The choice between the shrunk and the original run, and between the violations. */
function choices(picture) {
  const runs = report.pictures.map((each, number) =>
    button(each.name, () => visit(runPart(number)), {id: `picture-${number}`, "aria-pressed": String(number === shown)}),
  );
  const subject = ({key, node}) => {
    const parts = [key, node === null ? null : nodeName(picture, node)].filter(part => part);
    return parts.length ? ` (${parts.join(", ")})` : "";
  };
  const options = picture.violations.map((each, place) =>
    element(
      "option",
      {value: place, selected: place === violation},
      `${place + 1} of ${picture.violations.length}: ${each.rule} at ${seconds(each.time_us)}${subject(each)}`,
    ),
  );
  const change = event => visit({...runPart(shown), violation: event.target.value});
  return [
    ...(runs.length > 1 ? runs : []),
    options.length > 1 ? element("select", {id: "violation", "aria-label": "Violation", onchange: change}, ...options) : null,
  ];
}

function writeTools(picture) {
  const choice = (name, label, options) =>
    options.length < 2
      ? null
      : element(
          "select",
          {
            id: name,
            "aria-label": label,
            onchange: event => {
              timeline.filter[name] = event.target.value;
              timeline.arrange();
              remember();
            },
          },
          element("option", {value: ""}, label),
          ...options.map(([value, words]) => element("option", {value}, words)),
        );
  const found = element("span", {class: "facts", role: "status"});
  const search = element("input", {
    type: "search",
    id: "search",
    placeholder: "Search events",
    "aria-label": "Search events",
    oninput: event => {
      found.textContent = find(event.target.value);
      remember();
    },
    onkeydown: event => {
      if (event.key === "Enter") next(timeline.found, event.shiftKey ? -1 : 1);
    },
  });
  const toggle = (name, label) =>
    element(
      "label",
      {},
      element("input", {
        type: "checkbox",
        id: label.replace(" ", "-"),
        onchange: event => {
          timeline[name] = event.target.checked;
          timeline.arrange();
          remember();
        },
      }),
      label,
    );
  places.tools.replaceChildren(
    ...[
      element("h2", {}, "Timeline"),
      picture.violations.length ? button("What led to it", () => timeline.showViolation()) : null,
      picture.violations.length ? button("Violation", () => timeline.showMoment()) : null,
      button("Whole run", () => timeline.show(0, timeline.end)),
      button("+", () => timeline.closer(2), {"aria-label": "Zoom in"}),
      button("−", () => timeline.closer(0.5), {"aria-label": "Zoom out"}),
      picture.violations.length && picture.nodes.length ? toggle("showsAllLanes", "all lanes") : null,
      picture.arrows.length ? toggle("showsAllMessages", "all messages") : null,
      choice(
        "node",
        "nodes",
        picture.nodes.map(lane => [lane.node, lane.name]),
      ),
      choice(
        "partition",
        "partitions",
        picture.partitions.map(lane => [lane.key, lane.key]),
      ),
      choice("client", "clients", picture.clients),
      search,
      found,
    ].filter(each => each !== null),
  );
  places.keys.textContent = KEYS;
}

/** Return for each event all that the page says about it, and its fields under their names in the history. */
function searchedTexts(picture) {
  const texts = picture.events.map((event, position) => [
    JSON.stringify(event),
    seconds(event[TIME]),
    seconds(event[TIME], 1),
    event[NODE] === null ? "" : nodeName(picture, event[NODE]),
    spaced(JSON.stringify([event[VALUE], event[EPOCHS]])),
    picture.sentences?.[position] ?? "",
  ]);
  for (const [, , words, position] of picture.faults) texts[position]?.push(words);
  for (const {steps, events, message} of picture.violations) {
    for (const step of steps) for (const position of step.events) texts[position].push(step.words, ...step.remarks);
    texts[events.at(-1)]?.push(message);
  }
  return texts.map(parts => parts.join(" ").toLowerCase());
}

/** Mark the events that contain all the words, and return a text with their number. */
function find(text) {
  const words = searchWords(text),
    {events} = timeline;
  timeline.texts ||= searchedTexts(timeline.picture);
  timeline.found =
    words.length === 0
      ? []
      : events.map((_, place) => place).filter(place => words.every(word => timeline.texts[place].includes(word)));
  timeline.ask();
  return words.length ? `${timeline.found.length} found; Enter goes to the next` : "";
}

/** Go to the next or the previous one of these events. */
function next(positions, way) {
  if (!positions.length) return;
  const from = timeline.selected === null ? -1 : timeline.selected;
  const ahead = way > 0 ? positions.find(place => place > from) : positions.findLast(place => place < from);
  choose(ahead === undefined ? positions[way > 0 ? 0 : positions.length - 1] : ahead);
}

const keys = {
  ArrowLeft: () => timeline.pan(-0.2),
  ArrowRight: () => timeline.pan(0.2),
  "+": () => timeline.closer(1.6),
  "=": () => timeline.closer(1.6),
  "-": () => timeline.closer(0.625),
  0: () => timeline.show(0, timeline.end),
  v: () => timeline.showViolation(),
  m: () => timeline.showMoment(),
  n: () => nextStep(1),
  p: () => nextStep(-1),
  "/": () => document.getElementById("search").focus(),
};

/** Go to the next or the previous step. The violation's own event follows the last. Without steps, go through the faults. */
function nextStep(way) {
  const {violation: broken, picture, selected} = timeline;
  if (!broken?.steps.length) return next(broken ? broken.events : picture.faults.map(fault => fault[3]), way);
  const {steps} = broken,
    last = broken.events.at(-1),
    stops = steps.length + (last === undefined || steps.at(-1).events.includes(last) ? 0 : 1);
  const own = chosenStep ?? steps.findLastIndex(step => step.events.includes(selected));
  const place = ((own < 0 ? (way > 0 ? -1 : steps.length) : own) + way + stops) % stops;
  return place < steps.length ? chooseStep(steps[place]) : choose(last);
}
