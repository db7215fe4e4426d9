// Keeps the reader's place in the results: what they have folded or unfolded, and how far they have scrolled.
// It is stored for the browser's tab, so that it survives a reload as well as a visit to a trace.

/** `folds` says whether a part is open, for those that differ from how they first appear. */
const place = loadStored("place") ?? { folds: {}, inner: 0, outer: 0 };
let isPlaceShown = false;

/** Renders a part that can be folded. It is open as the reader left the one with this key, or else if `isOpen`. */
function renderFold(key, { isOpen }, ...children) {
  const open = (place.folds[key] ?? isOpen) ? "" : null;
  return html("details", { open, "data-key": key, "data-default": isOpen }, children);
}

/** Notes the place, if the results are on the screen. Call it before anything on the page changes. */
function leavePlace() {
  if (!isPlaceShown) return;
  isPlaceShown = false;
  for (const { open, dataset } of $("#results").querySelectorAll("[data-key]")) {
    if (String(open) === dataset.default) delete place.folds[dataset.key];
    else place.folds[dataset.key] = open;
  }
  // A wide window scrolls the results, and a narrow one the whole page.
  place.inner = $("#results").scrollTop;
  place.outer = scrollY;
  store("place", place);
}

/** Scrolls the results that have just been rendered to the place, once their pictures have a height. */
async function returnToPlace() {
  const first = $("#results").firstChild;
  await Promise.allSettled([...$("#results").querySelectorAll("img")].map((image) => image.decode()));
  if ($("#results").hidden || $("#results").firstChild !== first) return;
  $("#results").scrollTop = place.inner;
  scrollTo(0, place.outer);
  isPlaceShown = true;
}

history.scrollRestoration = "manual";
addEventListener("pagehide", leavePlace);
addEventListener("pageshow", ({ persisted }) => (isPlaceShown ||= persisted && !$("#results").hidden));
