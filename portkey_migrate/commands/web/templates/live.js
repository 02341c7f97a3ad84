
"use strict";
// The server sends all sections whenever one has changed. Only changed ones are replaced, so that the reader keeps the place.
const main = document.querySelector("main");
const connection = document.getElementById("connection");
const shown = new Map();
let heard = Date.now();

const update = (html) => {
  const received = document.createElement("main");
  received.innerHTML = html;
  const ids = (parent) => [...parent.children].map((part) => part.id).join();
  const open = [...main.querySelectorAll("details[open]")].map((one) => one.id);
  if (ids(received) === ids(main)) {
    for (const part of [...received.children]) {
      const text = part.outerHTML;
      if (shown.get(part.id) !== text) document.getElementById(part.id).replaceWith(part);
      shown.set(part.id, text);
    }
  } else {
    main.replaceChildren(...received.children);
    shown.clear();
  }
  for (const id of open) document.getElementById(id)?.setAttribute("open", "");
  document.title = main.querySelector("h1").textContent;
};

const events = new EventSource(location.pathname.replace(/\/$/, "") + "/events");
events.addEventListener("page", (event) => { heard = Date.now(); update(JSON.parse(event.data)); });
events.addEventListener("alive", () => { heard = Date.now(); });

// A phone that was asleep does not notice a lost connection, so silence counts too. The server sends something every 10 seconds.
setInterval(() => {
  const lost = Date.now() - heard > 25000;
  const since = new Date(heard).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" });
  const text = lost ? `No connection since ${since}. This page may be out of date.` : "";
  if (connection.textContent !== text) connection.textContent = text;
}, 1000);
