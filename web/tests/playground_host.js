// Serves the page and the core as any static host would, for the tests and the benchmark.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { basename } from "node:path";
import { BUILD, ROOT } from "./browser.js";

export const pathOf = (name) => (name.endsWith(".wasm") ? `${BUILD}/${name}` : `${ROOT}web/dist/${name}`);

const server = createServer(async (request, response) => {
  const name = basename(new URL(request.url, "http://localhost").pathname);
  response.end(await readFile(pathOf(name)).catch(() => void (response.statusCode = 404)));
});
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve).unref());

export const PLAYGROUND = `http://127.0.0.1:${server.address().port}/playground.html`;
