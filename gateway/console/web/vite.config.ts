import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { defineConfig, type Plugin } from "vite";

const here = import.meta.dirname;
const client = resolve(here, "../../../clients/typescript/src");

/** Each of Mantine's components brings its own style sheet, so that a screen loads only those that it uses. */
function componentStyles(): Plugin {
  return {
    name: "component-styles",
    transform: {
      filter: { id: /@mantine\/core\/esm\/.*\.module(\.css)?\.mjs$/ },
      handler(code, id) {
        const sheet = id.replace(/esm\/.*\/(\w+)\.module.*/, "styles/$1.layer.css");
        return existsSync(sheet) ? `import ${JSON.stringify(sheet)};${code}` : null;
      },
    },
  };
}

/** Adds to the list of licences what pdf.js carries of others, and Temml, which is built separately. */
function innerLicences(): Plugin {
  const text = (file: string): string => readFileSync(resolve(here, "node_modules/pdfjs-dist", file), "utf8");
  return {
    name: "inner-licences",
    writeBundle({ dir = "" }) {
      const list = resolve(dir, "licences.json");
      const all = [
        ...JSON.parse(readFileSync(list, "utf8")),
        { name: "Foxit fonts in pdf.js", identifier: "BSD-3-Clause", text: text("standard_fonts/LICENSE_FOXIT") },
        {
          name: "OpenJPEG in pdf.js",
          identifier: "BSD-2-Clause",
          text: text("wasm/LICENSE_OPENJPEG") + text("wasm/LICENSE_PDFJS_OPENJPEG"),
        },
        { name: "core-js in pdf.js", identifier: "MIT" },
        { name: "temml", identifier: "MIT", text: text("../temml/LICENSE") },
      ];
      writeFileSync(list, JSON.stringify(all, null, 2));
    },
  };
}

export default defineConfig({
  base: "./",
  plugins: [componentStyles(), innerLicences()],
  resolve: {
    alias: { "@granary": client, "@v1": `${client}/gen/granary/v1`, "#files": `${client}/no-files.ts` },
    dedupe: ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-web"],
  },
  build: {
    outDir: "../dist",
    emptyOutDir: true,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 2000,
    modulePreload: { polyfill: false },
    license: { fileName: "licences.json" },
    rolldownOptions: {
      checks: { moduleLevelDirective: false, pluginTimings: false },
      output: {
        codeSplitting: {
          groups: [
            { name: "frame", tags: ["$initial"] },
            // Most screens use these, and each is smaller than the headers of a response of its own.
            { name: "hooks", test: /use-merged-ref|use-window-event|src\/ui\/(forms|urlParams)\.ts/ },
          ],
        },
      },
    },
  },
});
