// Saves the diagram that the viewer shows, and offers its run as a scenario.

/** A PNG has this many pixels for each of the SVG, unless that exceeds what browsers let a canvas have. */
const PNG_SCALE = 2;
const MAX_CANVAS_SIDE = 16384;
const FADED_OPACITY = 0.15;

function download(name, blob) {
  const href = URL.createObjectURL(blob);
  html("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000); // by then the browser has read it
}

/** Returns the shown diagram with its heading. Hidden lanes stay faded, but the cursor and what is followed do not show. */
function composePicture({ drawing, picture }) {
  const body = parseSvg(drawing.markup);
  const shownGroups = picture.querySelectorAll(":scope > g[class]");
  body.querySelectorAll(":scope > g[class]").forEach((group, index) => {
    if (shownGroups[index].matches(".faded")) group.setAttribute("opacity", FADED_OPACITY);
  });

  const framed = parseSvg(drawing.frame);
  const groups = [...body.querySelectorAll(":scope > g")];
  framed.append(svg("g", { transform: `translate(0 ${drawing.offset})` }, groups));
  return framed;
}

async function convertToPng(picture, markup) {
  const image = html("img", { src: encodeSvg(markup) });
  await image.decode();
  const width = picture.width.baseVal.value;
  const height = picture.height.baseVal.value;
  const scale = Math.min(PNG_SCALE, MAX_CANVAS_SIDE / Math.max(width, height));
  const canvas = html("canvas", { width: Math.floor(width * scale), height: Math.floor(height * scale) });
  canvas.getContext("2d").drawImage(image, 0, 0, canvas.width, canvas.height);
  return new Promise((resolve) => canvas.toBlob(resolve, "image/png"));
}

/** Saves the diagram as `svg` or `png`. */
async function savePicture({ view, diagram }, format) {
  const picture = composePicture(diagram);
  const markup = new XMLSerializer().serializeToString(picture);
  const blob = format === "png" ? await convertToPng(picture, markup) : new Blob([markup], { type: "image/svg+xml" });
  if (blob) download(`${view.name || "path"}.${format}`, blob);
  else setMessage("#notice", "This browser cannot make a PNG of so large a diagram. Save it as SVG.");
}

/** The scenario imports its spec by name, so `path` is in the folder of that spec. */
function showScenario({ scenario, scenario_path: path, scenario_name: name }) {
  fill($("#scenario p"),
    "Save this file as ", html("code", {}, path), ", next to the spec that it imports, and run it with ",
    html("code", {}, "dsmc test"), ".");
  fill($("#scenario pre"), scenario);
  $("#copy-scenario").onclick = (event) => copyText(event.target, scenario);
  $("#download").onclick = () => download(`${name}.dsm`, new Blob([scenario], { type: "application/octet-stream" }));
  $("#scenario").showModal();
}
