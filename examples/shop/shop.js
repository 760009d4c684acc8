// A shop's results page. Each view is one call to Granary, made in the browser with a public key.
const { server, key, knowledgeBase } = document.body.dataset;
const form = document.querySelector("form");
const byId = (id) => document.getElementById(id);

const pageSize = 12;
const typingPauseMs = 200; // each search counts toward the key's rate limit
const facets = [
  { title: "Category", field: "metadata.category" },
  { title: "Brand", field: "metadata.brand" },
  { title: "Price", field: "metadata.price", ranges: ["25", "50", "100"] },
];
const cardFields = ["displayName", "metadata.brand", "metadata.category", "metadata.price"];
const euros = new Intl.NumberFormat("en", { style: "currency", currency: "EUR", trailingZeroDisplay: "stripIfInteger" });

let offset = 0;
let pending; // the AbortController of the latest search
let typingTimer;

async function search(signal) {
  const choices = new FormData(form);

  // With "?public", the key's own origins apply, and the server need not list this site in allowed_origins.
  const response = await fetch(`${server}/granary.v1.SearchService/Search?public`, {
    method: "POST",
    headers: { Authorization: `Bearer ${key}`, "Content-Type": "application/json" },
    body: JSON.stringify({
      knowledgeBase,
      query: choices.get("query"),
      asYouType: true,
      sort: [choices.get("sort")],
      facets: facets.map(({ field, ranges }) => ({ field, ranges, selected: choices.getAll(field) })),
      fields: cardFields,
      offset,
      pageSize,
    }),
    signal,
  });

  const body = await response.json();
  if (!response.ok) throw new Error(body.message);
  return body;
}

async function showPage(from) {
  offset = from;
  clearTimeout(typingTimer);

  // A slow response must not replace a newer one.
  pending?.abort();
  pending = new AbortController();
  const { signal } = pending;

  try {
    render(await search(signal));
  } catch (error) {
    if (!signal.aborted) byId("status").textContent = `The search failed: ${error.message}`;
  }
}

// JSON responses leave out zeros and empty lists, so the parameters have defaults.
function render({ hits = [], total: { count = 0, estimate }, facets: counted, nextPageToken }) {
  const found = `${count} ${count === 1 ? "product" : "products"}`;
  const shown = count > pageSize ? `, showing ${offset + 1} to ${offset + hits.length}` : "";
  byId("status").textContent = estimate ? `No exact match. The closest ${found}${shown}` : found + shown;

  byId("hits").replaceChildren(...hits.map(productCard));
  byId("previous").disabled = offset === 0;
  byId("next").disabled = !nextPageToken;

  // The checkboxes are replaced, so a keyboard user would lose their place.
  const focused = document.activeElement;
  byId("facets").replaceChildren(...facets.map((facet, i) => facetGroup(facet, counted[i])));
  const isFocused = (box) => box.name === focused.name && box.value === focused.value;
  [...byId("facets").querySelectorAll("input")].find(isFocused)?.focus();
}

function productCard({ displayName, metadata: { brand, category, price } = {} }) {
  return element(
    "li",
    element("small", `${brand} · ${category}`),
    element("h2", displayName),
    element("b", euros.format(price)),
  );
}

function facetGroup({ title, field, ranges }, { values = [] }) {
  const options = values.map(({ value, count = 0, selected = false }) => {
    const box = Object.assign(element("input"), { type: "checkbox", name: field, value, checked: selected });
    box.disabled = count === 0 && !selected;
    return element("label", box, ranges ? rangeLabel(value) : value, " ", element("small", count));
  });
  return element("fieldset", element("legend", title), ...options);
}

function rangeLabel(range) {
  const [from, to] = range.split("..").map((bound) => bound && euros.format(bound));
  if (!from) return `Under ${to}`;
  return to ? `${from} to ${to}` : `${from} and over`;
}

// Strings become text nodes, so a product's fields cannot inject HTML.
function element(tag, ...children) {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

form.addEventListener("input", ({ target }) => {
  clearTimeout(typingTimer);
  pending?.abort(); // its checkboxes would undo this change
  typingTimer = setTimeout(() => showPage(0), target.name === "query" ? typingPauseMs : 0);
});
form.addEventListener("submit", (event) => {
  event.preventDefault();
  showPage(0);
});
byId("previous").addEventListener("click", () => showPage(Math.max(0, offset - pageSize)));
byId("next").addEventListener("click", () => showPage(offset + pageSize));
showPage(0);
