"use strict";
/* The side panel: the fields of the selected event as tables. */

/** Kafka's special values, by the end of the field's name. */
const SENTINELS = [
  [/leader$|leader_id$/, {"-1": "none", "-2": "unchanged"}],
  [/^acks$/, {"-1": "all"}],
  [/epoch$|generation$|offset$|version$|watermark$|producer_id$|sequence$/, {"-1": "none"}],
];
/** The names of the parts of fields that a history stores as lists. */
const PARTS = new Map([
  ["producer", ["producer_id", "producer_epoch", "sequence"]],
  ["marker", ["result", "coordinator_epoch"]],
]);
/** Longer lists are cut, and tables with more rows are folded. */
const MAX_ITEMS = 50,
  OPEN_ROWS = 8;

function isNested(value) {
  return value !== null && typeof value === "object";
}

/** A value without parts, in words. isChange: it is a field of a change record, where null means no change. */
function scalar(name, value, isChange) {
  if (value === null || value === undefined) return isChange ? "unchanged" : "none";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number" && name.endsWith("_us") && !clock.own) return span(value);
  return SENTINELS.find(([pattern]) => pattern.test(name))?.[1][value] ?? String(value);
}

/** A table with a row for each field. */
function fieldTable(fields, isChange = false) {
  const rows = fields.slice(0, MAX_ITEMS).map(([name, value, label]) => {
    const title = label ?? spaced(name.replace(/_us$/, "")),
      shown = valueOf(name, value, isChange);
    if (!(shown instanceof Node)) return element("tr", {}, element("th", {}, title), element("td", {}, shown));
    const parts = element("details", {open: shown.rows.length <= OPEN_ROWS || isChange || label ? "" : null});
    parts.append(element("summary", {}, title), shown);
    return element("tr", {}, element("td", {colspan: 2}, parts));
  });
  const more = fields.length - rows.length;
  return element("table", {}, ...rows, more ? element("tr", {}, element("td", {}, `and ${more} more`)) : null);
}

/** A value as text or, if it has nested parts, as a table. */
function valueOf(name, value, isChange) {
  if (!isNested(value)) return scalar(name, value, isChange);
  const entries = Object.entries(value);
  if (!entries.length) return "empty";
  if (!Array.isArray(value)) return fieldTable(entries, name.endsWith("ChangeRecord"));
  if (value.length <= PARTS.get(name)?.length)
    return fieldTable(value.map((part, place) => [PARTS.get(name)[place], part]));
  if (!value.some(isNested))
    return (
      value.slice(0, MAX_ITEMS).join(", ") + (value.length > MAX_ITEMS ? ` and ${value.length - MAX_ITEMS} more` : "")
    );
  // A metadata record is [type, fields], or [offset, type, fields].
  const isRecord = item => Array.isArray(item) && /Record$/.test(item.at(-2)) && isNested(item.at(-1));
  const field = (item, index) => {
    if (isRecord(item)) return [item.at(-2), item.at(-1), item.at(-2)];
    // A list such as [partition, old value, new value] is one row under its name, not a table of numbered parts.
    if (Array.isArray(item) && typeof item[0] === "string")
      return [item[0], name === "changed" ? changeWords(item) : item.slice(1).map(plain).join("; "), item[0]];
    return [`${index + 1}`, item];
  };
  return fieldTable(value.map(field));
}

/** Describe [subject, state before, state after]. A partition's state is [leader, leader epoch], else it is [controller]. */
function changeWords([, ...states]) {
  const words = state => (state?.length > 1 ? `leader ${state[0]} in epoch ${state[1]}` : String(state?.[0] ?? "none"));
  return states.map(words).join(" → ");
}

function nodeName(picture, node) {
  const client = picture.client_nodes?.indexOf(node) ?? -1;
  if (client >= 0) return picture.clients.find(([index]) => index === client)?.[1] ?? `client ${client}`;
  return (picture.nodes.find(lane => lane.node === node) || {name: `node ${node}`}).name;
}

function writeDetails(...content) {
  fill(places.details, ...content);
  places.details.scrollTop = 0;
}

function writeEvent(picture, event) {
  const value = event[VALUE],
    given = [
      ["time", seconds(event[TIME], 1)],
      ["kind", event[TYPE]],
      ["node", event[NODE] === null ? null : nodeName(picture, event[NODE])],
      ["process", event[PROCESS]],
      ["key", event[KEY]],
      ["error", event[ERROR]],
      ...(isNested(value) && !Array.isArray(value) ? [] : [["value", value]]),
    ].filter(([, fact]) => fact !== null);
  const fields = isNested(value) && !Array.isArray(value) ? Object.entries(value) : [];
  writeDetails(
    element("h2", {}, event[F]),
    picture.means[event[F]] ? element("p", {}, picture.means[event[F]]) : null,
    fieldTable([...given, ...Object.entries(event[EPOCHS] || {}), ...fields, ["event", event[INDEX]]]),
    ownLink("Link to this event"),
  );
}

/** A link to the current view. A click copies it. */
function ownLink(words) {
  const status = element("span", {class: "facts", role: "status"});
  const renew = event => {
    event.currentTarget.href = link(true);
  };
  const onclick = async click => {
    click.preventDefault();
    isChosen = true;
    remember();
    status.textContent = (await copied(location.href)) ? " Copied" : " It is in the address bar";
  };
  return element("p", {}, element("a", {href: link(true), onclick, oncontextmenu: renew}, words), status);
}

/** Show a step that is a message, and has no event. */
function writeMessage(picture, step) {
  const [sender, sent, receiver, read] = step.message || [];
  const fields = [
    ["from", nodeName(picture, sender)],
    ["sent", seconds(sent, 1)],
    ["to", nodeName(picture, receiver)],
    ["read", seconds(read, 1)],
  ];
  const table = step.message ? fieldTable(fields) : null;
  writeDetails(element("h2", {}, "message"), element("p", {}, step.words), table, ownLink("Link to this step"));
}
