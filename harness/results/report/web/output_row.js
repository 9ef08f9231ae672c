"use strict";
/* The row of what an instance of an application printed in virtual time. */

/** How many lines the side panel shows before and after the chosen one. */
const LINES_AROUND = 10;

class OutputRow {
  /** lines: [time_us, text] */
  constructor(instance, lines) {
    this.label = `log of instance ${instance}`;
    this.height = BAR + 3;
    this.lines = lines;
  }

  draw(view, top) {
    const {context, paint} = view,
      marks = this.lines.map(([time, text]) => [time, time, text]),
      shown = [...visible(marks, view)];
    shown.forEach(([[, , text], left], place) => {
      context.fillStyle = paint.faint;
      context.fillRect(left, top, 1, BAR);
      const free = (shown[place + 1]?.[1] ?? view.right) - left;
      if (free > 50) written(view, [shortened(context, text, free - 10)], left + 1, free, top + BAR / 2, paint.paper);
    });
  }

  nearest(time) {
    const distances = this.lines.map(each => Math.abs(each[0] - time));
    return distances.indexOf(Math.min(...distances));
  }

  describe(time) {
    return this.lines[this.nearest(time)][1];
  }

  /** Show the lines around a time in the side panel. */
  writeAround(time) {
    const chosen = this.nearest(time),
      first = Math.max(0, chosen - LINES_AROUND);
    const rows = this.lines.slice(first, chosen + LINES_AROUND + 1).map(([at, text], place) => {
      const words = first + place === chosen ? element("b", {}, text) : text;
      return element("tr", {}, element("th", {}, seconds(at, 1000)), element("td", {}, words));
    });
    fill(places.details, element("h2", {}, this.label), element("table", {}, ...rows));
  }
}

/** output: [time_us, instance, text] */
function outputRows(output) {
  const instances = [...new Set(output.map(each => each[1]))].sort((one, other) => one - other);
  const linesOf = instance => output.filter(each => each[1] === instance).map(([time, , text]) => [time, text]);
  return instances.map(instance => new OutputRow(instance, linesOf(instance)));
}
