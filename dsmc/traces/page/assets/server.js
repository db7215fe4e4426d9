// The explorer's requests to its server (see cli/viewer/server.py).

/** The server cannot be used. It may come back, with other files. */
class ConnectionError extends Error {}

/**
 * Asks the server about a model. The answer has `errors` if the request has failed there, and an `error` if it
 * asks for something that the model does not have.
 */
async function askServer(method, { model, path = [], text = "", values = {} }) {
  let response;
  let body;
  try {
    response = await fetch(`api/${method}`, { method: "POST", body: JSON.stringify({ model, path, text, values }) });
    body = await response.text();
  } catch {
    throw new ConnectionError("The server does not answer. Is dsmc explore still running?");
  }
  if (response.ok) return JSON.parse(body);
  if (response.status === 403) {
    throw new ConnectionError(
      "The address has changed, as it does whenever dsmc explore starts. Open the new one that it has printed.");
  }
  throw new ConnectionError(`The server answers with status ${response.status}: ${body}`);
}
