"use strict";
/* Words: elements whose content is text, times, names and events told in a line. */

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

/** A new element. What it holds is text or other elements, and never read as markup. */
function element(tag, attributes = {}, ...content) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) made.addEventListener(name.slice(2), value);
    else if (value !== null && value !== false) made.setAttribute(name, value);
  }
  made.append(...content.filter(each => each !== null).map(each => (each instanceof Node ? each : String(each))));
  return made;
}

/** Put other things into an element; nulls are left out. */
function fill(place, ...content) {
  place.replaceChildren(...content.filter(each => each !== null));
}

/** Whether times are a foreign history's own numbers, of which nobody knows the unit. */
const clock = {own: false};

/** Microseconds in words, as exact as a step of that many microseconds needs. */
function seconds(time_us, step_us = 1000) {
  if (clock.own) return `${Number(time_us.toPrecision(12))}`;
  const places = step_us >= 1e6 ? 0 : step_us >= 1e5 ? 1 : step_us >= 1e4 ? 2 : step_us >= 1e3 ? 3 : 6;
  return `${(time_us / 1e6).toFixed(places)} s`;
}

/** How long something took, in a unit that suits it. */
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

/** A field's name as people write it. */
function spaced(name) {
  return name.replaceAll("_", " ");
}

/** Epochs in the words of the history: "controller epoch 3". */
function epochWords(epochs) {
  return Object.entries(epochs || {})
    .map(([name, epoch]) => `${spaced(name)} ${epoch}`)
    .join(", ");
}
