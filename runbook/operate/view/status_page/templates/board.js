"use strict";
// The stream sends the text of each element that has changed, by its ID: a text, or the items of a list.
// An item is a class and its texts. All text may come from hosts, so it only ever becomes textContent.
const element = (id) => document.getElementById(id);

function item([kind, ...texts]) {
  const made = document.createElement("li");
  made.className = kind;
  for (const text of texts) {
    made.appendChild(document.createElement("span")).textContent = text;
  }
  return made;
}

function show(id, part) {
  if (id === "mood") {
    document.body.className = part;
  } else if (Array.isArray(part)) {
    element(id).replaceChildren(...part.map(item));
    element(id).closest("section").hidden = part.length === 0;
  } else {
    element(id).textContent = part;
  }
}

function follow() {
  const source = new EventSource("events");
  let note = element("note").textContent;
  source.onmessage = (event) => {
    const parts = JSON.parse(event.data);
    Object.entries(parts).forEach(([id, part]) => show(id, part));
    note = element("note").textContent;
  };
  source.addEventListener("over", () => source.close());
  source.onerror = () => {
    element("note").textContent = `Not connected, trying again. ${note}`;
    if (source.readyState === EventSource.CLOSED) {  // refused, for example because there are too many readers
      setTimeout(follow, 10000);
    }
  };
}

follow();
