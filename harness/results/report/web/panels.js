"use strict";
/* The state of the thing that broke at the decisive moments (`panels/` says what the data holds). */

function writePanels(broken) {
  const sections = (broken?.panels || []).map(panel =>
    element("section", {}, ...(panel.kind === "logs" ? logPanel(panel) : tablePanel(panel))),
  );
  const isFolded = broken?.is_cluster_healthy && sections.length;
  fill(places.panels, ...(isFolded ? [folded("The cluster broke no rule. Show its state", ...sections)] : sections));
}

/** The badges of the steps that a state belongs to, and their times. */
function momentWords({marks, time_us, until_us}) {
  const parts = marks.flatMap(mark => (mark.startsWith("before ") ? ["before", badge(mark.slice(7))] : [badge(mark)]));
  const times = [...new Set([seconds(time_us), seconds(until_us)])].join(" to ");
  return element("span", {class: "moment"}, ...parts, element("time", {}, times));
}

function tablePanel({title, columns, rows}) {
  const head = element("tr", {}, element("td"), ...columns.map(each => element("th", {}, momentWords(each))));
  const body = rows.map(([name, cells]) =>
    element("tr", {}, element("th", {}, name), ...cells.map(([text, style]) => element("td", {class: style}, text))),
  );
  return [element("h2", {}, title), element("table", {class: "states"}, head, ...body)];
}

const RECORD_STATES = {
  committed: "below its high watermark",
  uncommitted: "above its high watermark",
  unsure: "its high watermark is not known",
  diverging: "differs from the committed or the leader's record",
  missing: "committed, but missing from a replica that can be elected",
};

function logPanel({title, columns, cards}) {
  const cells = cards.flatMap(card => card.rows.flatMap(row => row.cells)).filter(cell => cell);
  const key = Object.entries(RECORD_STATES)
    .filter(([state]) => cells.some(cell => cell.state === state))
    .map(([state, words]) => element("span", {}, element("i", {class: `record ${state}`}), words));
  if (columns.length) key.push(element("span", {}, element("i", {class: "watermark"}), "high watermark"));
  if (cells.length) key.push(element("span", {}, "epoch: the leader epoch"));
  if (cells.some(cell => cell.aborted)) key.push(element("s", {}, "aborted"));
  return [
    element("div", {class: "title"}, element("h2", {}, title), element("span", {class: "key"}, ...key)),
    element("div", {class: "cards"}, ...cards.map(card => logCard(card, columns))),
  ];
}

/** A record's text for its narrow cell. Of a transaction's state, such as `app=Ongoing[...]`, only the state fits. */
function recordWords(text) {
  return /=(Empty|Ongoing|Dead|Prepare|Complete)(\w*)\[/.exec(text)?.slice(1).join(" ").trim() ?? text;
}

function logCard(card, columns) {
  const record = cell =>
    cell &&
    element(
      "div",
      {class: `record ${cell.state}`, title: cell.text},
      element(cell.aborted ? "s" : "span", {}, recordWords(cell.text)),
      cell.epoch === undefined || cell.epoch === null ? null : element("small", {}, `epoch ${cell.epoch}`),
    );
  const rows = card.rows.map(row =>
    element(
      "tr",
      {},
      element(
        "th",
        {class: row.high_watermark === 0 && row.cells[0] ? "watermark" : null},
        row.name,
        element("small", {}, row.role),
      ),
      ...row.cells.map((cell, place) =>
        element("td", {class: place + 1 === row.high_watermark ? "watermark" : null}, record(cell)),
      ),
    ),
  );
  const offsets = columns.map(each => element("td", {}, each));
  return element(
    "div",
    {class: "card"},
    element("div", {class: "title"}, momentWords(card), element("small", {}, card.note)),
    element(
      "table",
      {class: "logs"},
      columns.length ? element("tr", {class: "offsets"}, element("td", {}, "offset"), ...offsets) : null,
      ...rows,
    ),
  );
}
