import { defineConfig } from "vite";

// The widget is one classic script with a fixed name, which any page can load without CORS.
export default defineConfig({
  build: {
    outDir: "../dist",
    emptyOutDir: false,
    reportCompressedSize: false,
    // The first versions with light-dark(), which must stay as it is to follow the page's colour scheme.
    cssTarget: ["chrome123", "firefox121", "safari17.5"],
    lib: { entry: "src/widget/main.ts", formats: ["iife"], name: "granaryWidget", fileName: () => "widget.js" },
    rolldownOptions: {
      checks: { pluginTimings: false },
      output: {
        postBanner: "/*! Granary widget (Apache-2.0). Includes marked (MIT, https://github.com/markedjs/marked). */",
      },
    },
  },
});
