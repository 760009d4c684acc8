import { defineConfig, type LibraryOptions, type Plugin } from "vite";

// The widget is one classic script with a fixed name, which any page can load without CORS.
const widget: LibraryOptions = {
  entry: "src/widget/main.ts",
  formats: ["iife"],
  name: "granaryWidget",
  fileName: () => "widget.js",
};
// The widget and the console import this module when an answer has a formula.
const math: LibraryOptions = { entry: "src/text/typeset.ts", formats: ["es"], fileName: () => "widget-math.js" };

/**
 * The widget uses only marked's lexer. marked ends by creating a default instance, which keeps its HTML renderer in
 * the bundle, so that ending is removed.
 */
function lexerOnly(): Plugin {
  const ending = /var \w+=new \w+;function \w+\(\w+,\w+\)\{return \w+\.parse\(.*export\{.*?(\w+ as Lexer).*\};/;
  return {
    name: "lexer-only",
    transform: {
      filter: { id: /marked\.esm\.js$/ },
      handler(code) {
        if (!ending.test(code)) this.error("marked no longer ends as lexerOnly expects");
        return code.replace(ending, "export{$1};");
      },
    },
  };
}

export default defineConfig(({ mode }) => {
  const [lib, included] =
    mode === "math"
      ? [math, "Temml (MIT, https://github.com/ronkok/Temml)"]
      : [widget, "marked (MIT, https://github.com/markedjs/marked)"];
  return {
    plugins: [lexerOnly()],
    build: {
      outDir: "../dist",
      emptyOutDir: false,
      reportCompressedSize: false,
      // The first versions with light-dark(), which must stay as it is to follow the page's colour scheme.
      cssTarget: ["chrome123", "firefox121", "safari17.5"],
      lib,
      rolldownOptions: {
        checks: { pluginTimings: false },
        output: { minify: true, postBanner: `/*! Granary widget (Apache-2.0). Includes ${included}. */` },
      },
    },
  };
});
