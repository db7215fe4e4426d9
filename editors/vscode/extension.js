const { dirname } = require("node:path");
const { ProcessExecution, Task, TaskScope, commands, tasks, window, workspace } = require("vscode");
const { LanguageClient } = require("vscode-languageclient/node");

let client;

/** Runs without a shell, so that the file name is never interpreted. */
async function checkActiveFile(command) {
  const uri = window.activeTextEditor?.document.uri;
  if (uri?.scheme !== "file") return window.showErrorMessage("Save the spec as a file to check it.");
  await workspace.saveAll();
  const execution = new ProcessExecution(command, ["check", uri.fsPath], { cwd: dirname(uri.fsPath) });
  const scope = workspace.getWorkspaceFolder(uri) ?? TaskScope.Workspace;
  return tasks.executeTask(new Task({ type: "process" }, scope, "check", "dsmc", execution));
}

exports.activate = async (context) => {
  const command = workspace.getConfiguration("dsmc").get("path");
  const fileEvents = workspace.createFileSystemWatcher("**/*.dsm");
  context.subscriptions.push(fileEvents, commands.registerCommand("dsmc.check", () => checkActiveFile(command)));
  const documentSelector = ["file", "untitled"].map((scheme) => ({ scheme, language: "dsm" }));
  const options = { documentSelector, synchronize: { fileEvents } };
  client = new LanguageClient("dsmc", "dsmc", { command, args: ["lsp"] }, options);
  try {
    await client.start();
  } catch {
    window.showErrorMessage(`Could not start "${command} lsp". Install dsmc with the lsp extra, or set dsmc.path.`);
  }
};

exports.deactivate = () => (client?.isRunning() ? client.stop() : undefined);
