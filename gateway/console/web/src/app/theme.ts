import { type CSSVariablesResolver, createTheme } from "@mantine/core";

export const theme = createTheme({
  primaryColor: "teal",
  defaultRadius: "md",
  respectReducedMotion: true,
  headings: {
    fontWeight: "650",
    sizes: { h1: { fontSize: "1.6rem" }, h2: { fontSize: "1.15rem" }, h3: { fontSize: "1rem" } },
  },
  components: {
    Badge: { defaultProps: { variant: "light", tt: "none", fw: 600 } },
    Paper: { defaultProps: { withBorder: true } },
    Modal: { defaultProps: { closeButtonProps: { "aria-label": "Close" } } },
    // A dialog's header must not have the ARIA role "banner".
    ModalHeader: { defaultProps: { role: "none" } },
  },
});

/** The colours that screens use, each with a shade for light and for dark backgrounds. */
const shades = {
  teal: ["#0b6b57", "#6fe0c0"],
  green: ["#1d6b30", "#8ce99a"],
  blue: ["#155a9c", "#8fcbff"],
  violet: ["#5f3dc4", "#d0bfff"],
  yellow: ["#7a5200", "#ffd66b"],
  orange: ["#9c3f00", "#ffc078"],
  red: ["#b02020", "#ffa8a8"],
  gray: ["#495057", "#ced4da"],
} as const;

function colours(ground: 0 | 1): Record<string, string> {
  const all: Record<string, string> = {
    dimmed: ground ? "#adb1b5" : "#5a626a",
    placeholder: ground ? "#9a9ea3" : "#6c747c",
    error: shades.red[ground],
    anchor: shades.teal[ground],
  };
  for (const [name, pair] of Object.entries(shades)) {
    all[`${name}-filled`] = pair[0];
    all[`${name}-filled-hover`] = `color-mix(in srgb, ${pair[0]} 85%, black)`;
    all[`${name}-light`] = `${pair[ground]}1a`;
    all[`${name}-light-hover`] = `${pair[ground]}26`;
    for (const use of ["text", "light-color", "outline"]) {
      all[`${name}-${use}`] = pair[ground];
    }
  }
  return Object.fromEntries(Object.entries(all).map(([name, value]) => [`--mantine-color-${name}`, value]));
}

/** Overrides Mantine's shades, which lack the contrast ratio of 4.5 that text needs. */
export const readableColours: CSSVariablesResolver = () => ({ variables: {}, light: colours(0), dark: colours(1) });
