"use strict";
/* The events and the log lines of whole Kafka in one list, in the order of virtual time.
   The picture has `sentences`, one for each event, and `log_lines`, each as [time_us, node, text]. */

/** So many entries are shown at first, and added on demand. */
const JOURNAL_PAGE = 40;

class Journal {
  constructor(place, picture) {
    this.picture = picture;
    this.anchor = {time: 0};
    this.search = element("input", {
      type: "search",
      id: "journal-search",
      placeholder: "Search events and logs",
      "aria-label": "Search events and logs",
      oninput: () => {
        this.filter();
        remember();
      },
    });
    this.entries = [];
    if (!picture.log_lines?.length) {
      fill(place);
      return;
    }
    const events = picture.events.map((event, position) => ({time: event[TIME], text: picture.sentences[position], position}));
    // A line's name is its time, its node, and its number among that node's lines of this time.
    const numbers = new Map();
    const lines = picture.log_lines.map(([time, node, text]) => {
      const moment = `${time}.${node}`;
      numbers.set(moment, (numbers.get(moment) ?? 0) + 1);
      return {time, line: `${moment}.${numbers.get(moment)}`, text: `${nodeName(picture, node)}: ${text}`};
    });
    // A line's time is rounded to milliseconds. It follows the events of that millisecond.
    this.entries = [...events, ...lines].sort((one, other) => Math.round(one.time / 1000) - Math.round(other.time / 1000));
    this.found = element("span", {class: "facts", role: "status"});
    this.list = element("div", {class: "journal", tabindex: 0, role: "group", "aria-label": "Events and log lines"});
    fill(place, element("div", {class: "bar"}, element("h2", {}, "Events and logs"), this.search, this.found), this.list);
    this.filter();
  }

  filter() {
    if (!this.list) return;
    const words = searchWords(this.search.value);
    const lower = entry => (entry.lower ||= `${seconds(entry.time)} ${entry.text}`.toLowerCase());
    this.kept = this.entries.filter(entry => words.every(word => lower(entry).includes(word)));
    this.found.textContent = words.length ? `${number(this.kept.length)} found` : "";
    this.goTo(this.anchor);
  }

  /** Select the entry with an event's position or a line's name, and leave the list where it is. */
  mark(anchor) {
    this.anchor = anchor;
    if (!this.list) return;
    const {position, line} = anchor;
    this.current = this.kept.find(entry => (line ? entry.line === line : position !== undefined && entry.position === position));
    for (const [entry, row] of this.rows ?? []) row.ariaCurrent = entry === this.current ? "true" : null;
  }

  /** Select a log line, and bring it into view. Return whether there is one of that name. */
  showLine(line) {
    const entry = this.entries.find(each => each.line === line);
    if (!entry) return false;
    this.anchor = {time: entry.time, line};
    this.filter();
    this.list.focus();
    this.list.scrollIntoView({block: "nearest"});
    return true;
  }

  /** Show the entries around an event's position, a line's name, or else a time. */
  goTo(anchor) {
    this.mark(anchor);
    if (!this.list) return;
    const {time} = anchor;
    const later = this.kept.findIndex(entry => (this.current ? entry === this.current : entry.time >= time));
    const middle = later < 0 ? this.kept.length - 1 : later;
    this.write(middle - JOURNAL_PAGE / 2, middle + JOURNAL_PAGE / 2, middle);
  }

  /** The time of a log line, as a link to it. */
  linkTo({time, line}) {
    const onclick = click => {
      click.preventDefault();
      this.mark({time, line});
      remember();
    };
    return element("a", {href: `#${new URLSearchParams({...runPart(shown), line})}`, onclick}, seconds(time));
  }

  /** Show the entries from one place to another, and scroll to that in the middle. Return its row. */
  write(from, to, middle) {
    from = Math.max(0, from);
    const row = entry =>
      element(
        "div",
        {class: entry.position === undefined ? "line" : "event", "aria-current": entry === this.current && "true", tabindex: -1},
        element("time", {}, entry.line ? this.linkTo(entry) : seconds(entry.time)),
        entry.position === undefined
          ? element("code", {}, entry.text)
          : button(entry.text, () => choose(entry.position, {followed: false, moves: false}), {class: "step"}),
      );
    this.rows = new Map(this.kept.slice(from, to).map(entry => [entry, row(entry)]));
    const rows = [...this.rows.values()];
    const more = (words, ...range) => button(words, () => this.write(...range).focus({preventScroll: true}), {class: "more"});
    fill(
      this.list,
      from > 0 ? more("Earlier", from - JOURNAL_PAGE, to, from - 1) : null,
      ...rows,
      to < this.kept.length ? more("Later", from, to + JOURNAL_PAGE, to) : null,
    );
    const centre = rows[middle - from];
    if (centre) this.list.scrollTop = centre.offsetTop - this.list.clientHeight / 2;
    return centre;
  }
}
