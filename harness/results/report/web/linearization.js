"use strict";
/* The page of a check for linearizability: the choice of a key and an order, the picture, and the argument as tables.
   Its data: {title, verdict, facts, notes, has_lines, has_indexes, packed: {keys, faults, times}};
   see `linearization_report.py`. */

const VERDICTS = {valid: "linearizable", invalid: "not linearizable", unknown: "undecided", all: "without an order"};
/** The table has so many of an order's last steps, and the picture opens on at least so many completed operations. */
const LAST_STEPS = 8,
  LAST_COMPLETED = 3;

const report = JSON.parse(document.getElementById("data").textContent);
const places = Object.fromEntries([...document.querySelectorAll("[id]")].map(place => [place.id, place]));
const view = {left: 0, zoom: 1, selected: null};
let content, key, layout, pendingFrame;

function visibleWidth() {
  return (places.drawing.clientWidth - MARGIN) / view.zoom;
}

function draw() {
  const most = Math.max(layout.width - visibleWidth(), 0);
  view.left = Math.max(0, Math.min(view.left, most));
  Object.assign(places.position, {max: most, value: view.left, hidden: !most});
  new Drawing(places.drawing, layout, view, content.times, describe).draw();
}

function moveTo(left) {
  view.left = left;
  cancelAnimationFrame(pendingFrame);
  pendingFrame = requestAnimationFrame(draw);
}

function zoomBy(factor) {
  const middle = view.left + visibleWidth() / 2;
  view.zoom = Math.max(0.05, Math.min(view.zoom * factor, 8));
  moveTo(middle - visibleWidth() / 2);
}

/** Show the failing operation, the reasons beside it, and the last operations that completed before its call. */
function showViolation() {
  const {failing, deadEnd, bars} = layout;
  Object.assign(view, {left: 0, zoom: 1});
  if (failing) {
    const completed = bars.filter(bar => bar.outcome === "ok" && bar.ret < failing.call);
    completed.sort((one, other) => one.ret - other.ret);
    const from = Math.min(
        failing.left,
        ...completed.slice(-LAST_COMPLETED).map(bar => bar.right - textWidth(bar.label)),
      ),
      to = deadEnd ?? failing.right;
    const reasons = layout.remaining.map(bar => textWidth(`✕ ${bar.reason}`, MOST_REASON_LETTERS));
    const room = visibleWidth() - Math.min(Math.max(4 * GAP, ...reasons), visibleWidth() / 2);
    view.zoom = Math.max(0.6, Math.min(1, room / (to - from)));
    view.left = to - room / view.zoom;
  }
  view.selected = null;
  describe(failing, false);
  draw();
}

function goTo(bar) {
  describe(bar, true);
  moveTo((bar.step?.x ?? bar.left) - visibleWidth() / 2);
}

/** Say what an operation's part in the order is, or why it has none. */
function roleOf(bar) {
  const {steps, initial, remaining} = layout;
  if (bar.outcome === "fail") return "It failed or proves nothing, so it is left out.";
  if (bar.reason) return `Why not next: ${bar.reason}.`;
  if (bar.step)
    return `Step ${bar.step.number + 1}: from the state ${steps[bar.step.number - 1]?.state ?? initial} to ${bar.step.state}.`;
  if (remaining.length && bar.call > remaining[0].ret)
    return `Why not next: it was called after ${remaining[0].text} had returned, so it must follow that.`;
  return bar.outcome === "info" && initial !== null ? "It need not take effect, and in this order it does not." : "";
}

/** The numbers by which the file knows an operation. Porcupine's format has only lines. */
function numbersOf(bar) {
  return report.has_indexes ? [bar.index, bar.completionIndex] : [bar.line];
}

function describe(bar, selects) {
  if (!bar) return fill(places.operation, "Point at an operation to see its times and its step.");
  const completion = report.has_indexes ? ` as :index ${bar.completionIndex}` : "";
  const end = bar.ret === null ? "indeterminate" : `returned at ${content.times[bar.ret]}${completion}`;
  const place = (report.has_lines ? `line ${bar.line}, ` : "") + (report.has_indexes ? `:index ${bar.index}, ` : "");
  const facts = `${place}called at ${content.times[bar.call]}, ${end}${bar.error ? `, error ${bar.error}` : ""}`;
  fill(places.operation, element("strong", {}, bar.text), ` by process ${bar.process} (${facts}). ${roleOf(bar)}`);
  if (!selects) return;
  view.selected = bar;
  moveTo(view.left);
}

/** A table of operations, with one more column. */
function section(heading, column, bars, cellOf, ...after) {
  const row = (tag, cells) => element("tr", {}, ...cells.map(cell => element(tag, {}, cell)));
  const rows = bars.map(bar =>
    row("td", [numbersOf(bar)[0], bar.process, button(bar.label, () => goTo(bar), {class: "step"}), cellOf(bar)]),
  );
  const table = element("table", {}, row("th", [report.has_indexes ? ":index" : "Line", "Process", "Operation", column]), ...rows);
  return bars.length ? element("section", {}, element("h2", {}, heading), table, ...after) : null;
}

function writeArgument() {
  const {bars, steps, remaining, initial, failing} = layout;
  const later = remaining.length ? bars.filter(bar => bar.outcome !== "fail" && bar.call > failing.ret).length : 0;
  const laterText = `Operations that were called after ${failing?.text} had returned must follow it (${later.toLocaleString("en")}).`;
  const isMissing = initial === null && key.verdict !== "all";
  fill(
    places.argument,
    isMissing ? element("p", {}, "No order is drawn, because the search for one would take too long.") : null,
    section(
      steps.length > LAST_STEPS ? `The last ${LAST_STEPS} steps of this legal order` : "This legal order",
      "State after it",
      steps.slice(-LAST_STEPS).map(step => step.bar),
      bar => bar.step.state,
    ),
    section(
      "Why the order cannot go on",
      "Reason",
      remaining,
      bar => bar.reason,
      later ? element("p", {}, laterText) : null,
    ),
    section(
      "These operations contradict each other in every order",
      "Time",
      key.related.map(row => bars[row]),
      bar => `${content.times[bar.call]} to ${content.times[bar.ret] ?? "never"}`,
    ),
  );
}

function choice(label, texts, chosen, choose) {
  const options = texts.map((text, number) => element("option", {value: number, selected: number === chosen}, text));
  const onchange = event => {
    choose(Number(event.target.value));
    document.getElementById(label).focus();
  };
  return texts.length ? element("select", {id: label, "aria-label": label, onchange}, ...options) : null;
}

/** Go to the next operation with this index or text, in this key or else in another. Return whether there is one. */
function find(text) {
  const [, line, index] = text.match(/^(?::?index|(line))? *(\d+)$/) ?? [];
  const matches = bar =>
    index ? (line ? [bar.line] : numbersOf(bar)).includes(Number(index)) : bar.text.includes(text);
  if (!layout.bars.some(matches)) {
    const other = content.keys.findIndex(each => each.rows.some(row => matches(barOf(row))));
    if (other < 0) return false;
    show(other, 0);
  }
  goTo(layout.bars.slice(layout.bars.indexOf(view.selected) + 1).find(matches) ?? layout.bars.find(matches));
  return true;
}

function writeTools(keyNumber, orderNumber) {
  const keyText = ({name, verdict}) =>
    `${verdict === "all" ? "all keys" : name === null ? "no key" : `key ${name}`}: ${VERDICTS[verdict]}`;
  const orderText = (order, number) => {
    const steps = stepsOf(key, order),
      state = fitted(steps.at(-1)?.[1] ?? key.initial, 200);
    return `order ${number + 1} of ${key.orders.length}: length ${steps.length.toLocaleString("en")}, ends in ${state}`;
  };
  const status = element("span", {class: "facts", role: "status"});
  const onkeydown = event => event.key === "Enter" && fill(status, find(event.target.value.trim()) ? "" : "not found");
  fill(
    places.tools,
    content.keys.length > 1 ? choice("Key", content.keys.map(keyText), keyNumber, number => show(number, 0)) : null,
    choice("Order", key.orders.map(orderText), orderNumber, number => show(keyNumber, number)),
    layout.failing ? button("Violation", showViolation) : null,
    button("+", () => zoomBy(1.6), {"aria-label": "Zoom in"}),
    button("−", () => zoomBy(0.625), {"aria-label": "Zoom out"}),
    element("input", {
      type: "search",
      placeholder: `Find ${report.has_indexes ? ":index" : "line"} or text`,
      "aria-label": "Find an operation",
      onkeydown,
    }),
    status,
  );
}

function show(keyNumber, orderNumber) {
  key = content.keys[keyNumber];
  layout = layOut(key, key.orders[orderNumber], content.faults);
  // Inside a run's report, the page has no address of its own.
  if (!window.frameElement) history.replaceState(null, "", `#key=${keyNumber}&order=${orderNumber}`);
  fill(
    places.words,
    element("h1", {}, element("span", {class: report.verdict}, report.verdict.toUpperCase()), ` ${report.title}`),
    element("p", {class: "facts"}, report.facts),
    key.message ? element("p", {}, fitted(key.orders[orderNumber]?.[3] ?? key.message, 600 * LETTER)) : null,
    report.verdict === "unknown" ? element("p", {}, report.notes[0]) : null,
  );
  writeTools(keyNumber, orderNumber);
  writeArgument();
  drawOverview(places.overview, layout);
  showViolation();
}

function showAddress() {
  const address = new URLSearchParams(location.hash.slice(1));
  const numberIn = (items, name) => (items[Number(address.get(name))] ? Number(address.get(name)) : 0);
  const keyNumber = numberIn(content.keys, "key");
  show(keyNumber, numberIn(content.keys[keyNumber].orders, "order"));
}

function listen() {
  const shortcuts = {
    ArrowLeft: () => moveTo(view.left - visibleWidth() / 4),
    ArrowRight: () => moveTo(view.left + visibleWidth() / 4),
    Home: () => moveTo(0),
    End: () => moveTo(layout.width),
    "+": () => zoomBy(1.6),
    "-": () => zoomBy(0.625),
    v: showViolation,
  };
  document.addEventListener("keydown", event => {
    if (event.target.matches("input, select") || event.ctrlKey || event.metaKey || event.altKey) return;
    if (shortcuts[event.key]) event.preventDefault();
    shortcuts[event.key]?.();
  });
  places.drawing.addEventListener("pointerdown", event => places.drawing.setPointerCapture(event.pointerId));
  places.drawing.addEventListener(
    "pointermove",
    event => event.buttons && moveTo(view.left - event.movementX / view.zoom),
  );
  const turn = event => {
    if (event.ctrlKey) zoomBy(event.deltaY < 0 ? 1.2 : 1 / 1.2);
    else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) moveTo(view.left + event.deltaX / view.zoom);
    else return;
    event.preventDefault();
  };
  places.drawing.addEventListener("wheel", turn, {passive: false});
  places.position.addEventListener("input", event => moveTo(Number(event.target.value)));
  places.overview.addEventListener("click", event =>
    moveTo((event.offsetX / places.overview.clientWidth) * layout.width - visibleWidth() / 2),
  );
  window.addEventListener("resize", draw);
  window.addEventListener("hashchange", showAddress);
}

/** One more choice, with the operations of all keys. */
function allKeys(keys) {
  const rows = keys.flatMap(({name, rows: own}) => own.map(row => row.with(3, `${name}: ${row[3]}`)));
  return keyOf([null, "all", null, rows.sort((one, other) => one[1] - other[1]), null, [], null, []]);
}

unpack(report.packed).then(unpacked => {
  content = {...unpacked, keys: unpacked.keys.map(keyOf)};
  if (content.keys.length !== 1) content.keys.push(allKeys(content.keys));
  fill(places.notes, ...report.notes.map(note => element("p", {}, `Note: ${note}`)));
  showAddress();
  listen();
  document.documentElement.dataset.ready = "yes";
});
