"use strict";
/* The page for a run that the store lacks, or that cannot be read. Its data: {title, why}. */

const {title, why} = JSON.parse(document.getElementById("data").textContent);
fill(document.getElementById("store"), element("h1", {}, title), element("p", {}, why), element("p", {}, homeLink("/")));
