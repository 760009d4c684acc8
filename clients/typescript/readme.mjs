// npm installs a git dependency by packing a temporary clone, and always takes the README at its root.
// In such a clone only, this replaces the server's README with the client's.
import { copyFileSync } from "node:fs";

if (/[\\/]_cacache[\\/]tmp[\\/]/.test(process.cwd())) {
  copyFileSync("clients/typescript/README.md", "README.md");
}
