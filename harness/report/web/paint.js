"use strict";
/* Colours for epochs and outcomes, and textures, so that no information depends on colour alone. */

const EPOCH_COLOURS = 5;

/** The colours and patterns of the current theme. */
class Paint {
  constructor(context) {
    const style = getComputedStyle(document.documentElement);
    this.context = context;
    this.patterns = new Map();
    this.colour = name => style.getPropertyValue(`--${name}`).trim();
    this.ink = this.colour("ink");
    this.faint = this.colour("faint");
    this.line = this.colour("line");
    this.paper = this.colour("paper");
    this.panel = this.colour("panel");
    this.broken = this.colour("broken");
    this.epochs = Array.from({length: EPOCH_COLOURS}, (_, index) => this.colour(`epoch-${index}`));
    this.outcomes = {ok: this.colour("ok"), fail: this.colour("fail"), info: this.colour("info")};
  }

  /** The colour of an epoch. Consecutive epochs have different colours. */
  epoch(number) {
    return this.epochs[((number % EPOCH_COLOURS) + EPOCH_COLOURS) % EPOCH_COLOURS];
  }

  /** A texture: "paused" (diagonals), "cut" (uprights), "slow" (dots), "elects" (wide diagonals), "info" (crosses). */
  texture(kind, colour = this.ink) {
    const name = `${kind} ${colour}`;
    if (!this.patterns.has(name)) this.patterns.set(name, this.context.createPattern(tile(kind, colour), "repeat"));
    return this.patterns.get(name);
  }
}

function tile(kind, colour) {
  const size = kind === "elects" ? 10 : 6;
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = size;
  const context = canvas.getContext("2d");
  context.strokeStyle = context.fillStyle = colour;
  context.lineWidth = kind === "elects" ? 3 : 1.6;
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

/** Show the legend of colours and textures. */
function legend(place, paint, servers) {
  const ofServers = [
    ["leads, in the colour of its epoch", [paint.epoch(1), 1]],
    ["follows", [paint.epoch(1), 0.28]],
    ["is a candidate", [paint.epoch(1), 0.28], ["elects", paint.epoch(1)]],
    ["paused", [paint.panel, 1], ["paused", paint.ink]],
    ["cut off", [paint.panel, 1], ["cut", paint.ink]],
    ["slow", [paint.panel, 1], ["slow", paint.ink]],
    ["down, or not in the ISR", null],
    ["no reachable leader", [paint.broken, 1]],
    ["no writes with acks=all", [paint.paper, 1], ["paused", paint.broken]],
  ];
  const ofClients = [
    ["operation: ok", [paint.outcomes.ok, 1]],
    ["failed", [paint.outcomes.fail, 1], ["paused", paint.paper]],
    ["indeterminate (info)", [paint.paper, 1], ["info", paint.outcomes.info]],
  ];
  place.replaceChildren(
    ...[...(servers ? ofServers : []), ...ofClients].map(([words, fill, texture]) => {
      const canvas = element("canvas", {width: 26, height: 12});
      const context = canvas.getContext("2d");
      if (fill) {
        [context.fillStyle, context.globalAlpha] = fill;
        context.fillRect(0, 0, 26, 12);
        context.globalAlpha = 1;
        if (texture) {
          context.fillStyle = context.createPattern(tile(...texture), "repeat");
          context.fillRect(0, 0, 26, 12);
        }
      } else {
        context.fillStyle = paint.faint;
        context.fillRect(0, 5.5, 26, 1);
      }
      return element("span", {}, canvas, words);
    }),
  );
}
