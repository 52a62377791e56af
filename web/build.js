// usage: node build.js FOLDER PAGE...
// Builds each web/PAGE/main.ts into the single file FOLDER/PAGE.html, which contains its script and its style.
// The content security policy allows only these two, by their hashes.
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { build } from "vite";

const hashOf = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

// Turns each warning into an error, such as that about a circle of imports.
function fail(warning) {
  throw new Error(warning.message);
}

async function buildPage(page) {
  const { output } = await build({
    configFile: false,
    logLevel: "warn",
    build: {
      write: false,
      target: "es2022",
      modulePreload: false,
      cssCodeSplit: false,
      rolldownOptions: { input: `${page}/main.ts`, onwarn: fail, checks: { circularDependency: true } },
    },
  });
  const script = output.find((file) => file.type === "chunk").code;
  const style = output.find((file) => file.fileName.endsWith(".css")).source;
  const policy = [
    "default-src 'none'",
    `script-src ${hashOf(script)}${page === "playground" ? " 'wasm-unsafe-eval'" : ""}`,
    `style-src ${hashOf(style)}`,
    "connect-src 'self'",
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ];
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="${policy.join("; ")}">
<link rel="icon" href="data:,">
<title>Quorate ${page}</title>
<style>${style}</style>
<script type="module">${script}</script>
<body>
<noscript>This page needs JavaScript.</noscript>
`;
}

const [folder, ...pages] = process.argv.slice(2);
mkdirSync(folder, { recursive: true });
for (const page of pages) {
  writeFileSync(`${folder}/${page}.html`, await buildPage(page));
}
