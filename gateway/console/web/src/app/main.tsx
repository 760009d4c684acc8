import "@mantine/core/styles/baseline.layer.css";
import "@mantine/core/styles/default-css-variables.layer.css";
import "@mantine/core/styles/global.layer.css";
import "./app.css";
import { MantineProvider } from "@mantine/core";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { Router } from "wouter";
import { queryClient } from "../api/calls";
import { Layout } from "./Layout";
import { Routes } from "./Routes";
import { readableColours, theme } from "./theme";

const nonce = document.querySelector<HTMLMetaElement>("meta[property=csp-nonce]")?.nonce ?? "";
// Dialogs inject a style sheet to lock scrolling, and read its CSP nonce from this global.
Object.assign(window, { __webpack_nonce__: nonce });

// The server sends a relative <base>. Make it absolute, so that it does not change with client-side
// navigation.
const home = new URL(document.baseURI);
document.querySelector("base")?.setAttribute("href", home.href);

createRoot(document.getElementById("root") as HTMLElement).render(
  <MantineProvider
    theme={theme}
    defaultColorScheme="auto"
    cssVariablesResolver={readableColours}
    getStyleNonce={() => nonce}
  >
    <QueryClientProvider client={queryClient}>
      <Router base={home.pathname.slice(0, -1)}>
        <Layout>
          <Routes />
        </Layout>
      </Router>
    </QueryClientProvider>
  </MantineProvider>,
);
