"use strict";
/* Text helpers: creating elements safely, and formatting times, names and events. */

/** The columns of an event in the page's data. */
const INDEX = 0,
  TIME = 1,
  TYPE = 2,
  F = 3,
  PROCESS = 4,
  NODE = 5,
  KEY = 6,
  VALUE = 7,
  ERROR = 8,
  EPOCHS = 9;

/** Create an element. Its content is text or other elements, and is never parsed as markup. */
function element(tag, attributes = {}, ...content) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) made.addEventListener(name.slice(2), value);
    else if (value !== null && value !== false) made.setAttribute(name, value);
  }
  made.append(...content.filter(each => each !== null).map(each => (each instanceof Node ? each : String(each))));
  return made;
}

function button(words, pressed, attributes = {}) {
  return element("button", {type: "button", onclick: pressed, ...attributes}, words);
}

/** Put a text on the clipboard, and return whether the browser has allowed that. */
async function copied(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return false;
  }
}

/** A button that copies a command. If the browser forbids that, it shows the command. */
function copyButton(words, command) {
  const copy = button(
    words,
    async () => {
      if (await copied(command)) copy.textContent = "Copied";
      else copy.replaceWith(element("code", {}, command));
    },
    {title: command},
  );
  return copy;
}

/** Split a text into plain parts, and code for what is between backticks. */
function withCode(text) {
  return text.split(/`([^`]+)`/).map((part, place) => (place % 2 ? element("code", {}, part) : part));
}

/** The list of runs keeps its filters and its order under this name, for as long as the tab lives. */
const LIST_STATE = "fencepost-list";

/** The link to the list of runs, as the reader has left it. */
function homeLink(home) {
  return element("a", {href: home + (sessionStorage.getItem(LIST_STATE) ?? "")}, "All runs");
}

/** Replace an element's content. Nulls are ignored. */
function fill(place, ...content) {
  place.replaceChildren(...content.filter(each => each !== null));
}

/** Decode the data that `packed` in page.py has written. */
async function unpack(text) {
  const bytes = Uint8Array.from(atob(text), letter => letter.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

/** own: the history's times have an unknown unit, and are shown unchanged. */
const clock = {own: false};

/** Format microseconds as seconds, with enough digits to distinguish steps of step_us. */
function seconds(time_us, step_us = 1000) {
  if (clock.own) return `${Number(time_us.toPrecision(12))}`;
  const places = step_us >= 1e6 ? 0 : step_us >= 1e5 ? 1 : step_us >= 1e4 ? 2 : step_us >= 1e3 ? 3 : 6;
  return `${(time_us / 1e6).toFixed(places)} s`;
}

/** Format a duration in a suitable unit. */
function span(time_us) {
  if (clock.own) return `${Number(time_us.toPrecision(3))}`;
  return time_us >= 1e6
    ? `${(time_us / 1e6).toFixed(2)} s`
    : time_us >= 1000
      ? `${(time_us / 1000).toFixed(1)} ms`
      : `${time_us} µs`;
}

/** A value of an event in one line. */
function plain(value) {
  if (value === null || value === undefined) return "-";
  if (Array.isArray(value)) return `[${value.map(plain).join(", ")}]`;
  if (typeof value === "object")
    return Object.entries(value)
      .map(([name, held]) => `${spaced(name)} ${plain(held)}`)
      .join(", ");
  return String(value);
}

/** Format a field's name for display. */
function spaced(name) {
  return name.replaceAll("_", " ");
}

/** The words of a search, which must all occur. */
function searchWords(text) {
  return text.toLowerCase().split(/\s+/).filter(word => word);
}

function number(value) {
  return value.toLocaleString("en");
}

/** Return a count with its noun. */
function counted(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Content that is hidden until the reader opens it. */
function folded(title, ...content) {
  return element("details", {}, element("summary", {}, title), ...content);
}

/** Hide all rows but the first ones. Return the button that shows the others, or null if there are none. */
function showAllButton(rows, visible) {
  const others = rows.slice(visible);
  for (const row of others) row.hidden = true;
  const showAll = click => {
    for (const row of others) row.hidden = false;
    click.currentTarget.remove();
  };
  return others.length ? button(`Show ${others.length} more`, showAll, {class: "more"}) : null;
}
