"use strict";
/* The colours, each with one meaning, and textures, so that no information depends on colour alone.
   Blue is a role, amber a fault, red the violation, green and purple the outcome of an operation. */

const COLOURS = ["ink", "faint", "line", "paper", "panel", "broken", "leads", "follows", "fault", "faulty", "focus"];

/** The colours and patterns of the current theme. */
class Paint {
  constructor(context) {
    const style = getComputedStyle(document.documentElement),
      colour = name => style.getPropertyValue(`--${name}`).trim();
    this.context = context;
    this.patterns = new Map();
    for (const name of COLOURS) this[name] = colour(name);
    this.outcomes = {ok: colour("ok"), fail: colour("faint"), info: colour("info")};
  }

  /** A texture: "paused" (diagonals), "cut" (uprights), "slow" (dots), "info" (crosses). */
  texture(kind, colour = this.fault) {
    const name = `${kind} ${colour}`;
    if (!this.patterns.has(name)) this.patterns.set(name, this.context.createPattern(tile(kind, colour), "repeat"));
    return this.patterns.get(name);
  }
}

function tile(kind, colour) {
  const size = 6,
    canvas = document.createElement("canvas");
  canvas.width = canvas.height = size;
  const context = canvas.getContext("2d");
  context.strokeStyle = context.fillStyle = colour;
  context.lineWidth = kind === "cut" ? 3 : 1.6;
  context.beginPath();
  if (kind === "slow") {
    context.fillRect(1, 1, 2, 2);
    context.fillRect(4, 4, 2, 2);
  } else if (kind === "cut") {
    context.moveTo(2, 0);
    context.lineTo(2, size);
  } else {
    for (const shift of [-size, 0, size]) {
      context.moveTo(shift, size);
      context.lineTo(shift + size, 0);
    }
  }
  if (kind === "info") {
    context.moveTo(0, 0);
    context.lineTo(size, size);
  }
  context.stroke();
  return canvas;
}

/** Show what the colours and textures mean, as far as the rows use them. */
function legend(place, {paint, rows}) {
  const used = new Set(rows.flatMap(row => row.uses || []));
  const entries = {
    leads: ["leader", paint.leads],
    follows: ["follower", paint.follows],
    elects: ["candidate", paint.follows, ["paused", paint.leads]],
    outside: ["follower outside the ISR", paint.line],
    unknown: ["role not observed", paint.paper, ["info", paint.line]],
    paused: ["paused", paint.paper, ["paused", paint.fault]],
    cut: ["cut off, or messages held", paint.paper, ["cut", paint.fault]],
    slow: ["slow", paint.paper, ["slow", paint.fault]],
    ok: ["operation: ok", paint.outcomes.ok],
    fail: ["failed", paint.outcomes.fail],
    info: ["indeterminate (info)", paint.paper, ["info", paint.outcomes.info]],
  };
  place.replaceChildren(
    ...Object.entries(entries)
      .filter(([name]) => used.has(name))
      .map(([, [words, colour, texture]]) => {
        const canvas = element("canvas", {width: 26, height: 12}),
          context = canvas.getContext("2d");
        for (const style of [colour, ...(texture ? [context.createPattern(tile(...texture), "repeat")] : [])]) {
          context.fillStyle = style;
          context.fillRect(0, 0, 26, 12);
        }
        return element("span", {}, canvas, words);
      }),
  );
}
