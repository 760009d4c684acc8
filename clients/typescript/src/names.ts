// Document naming and folder filtering, shared by Node.js and browsers.

/** Percent-encodes a path for a URL, leaving non-ASCII letters readable. */
export function escapePath(path: string): string {
  return path.replace(
    /[\0- \x7f%?#"<>\\^{|}`]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

/** Derives a stable document id from a name. The hash separates names with the same readable part. */
export function idWithHash(name: string, sha256: string): string {
  const readable = (name.split("://").slice(1).join("://") || name).replace(/[^A-Za-z0-9._]+/g, "-").slice(-80);
  return `${readable.replace(/^[-._]+|[-._]+$/g, "") || "doc"}-${sha256.slice(0, 8)}`;
}

/** Editors' backup and lock files, recycle bins, and what Windows, macOS and NAS devices keep for themselves. */
const system =
  /^(.+~|#.+#|.+\.(bak|wbk)|~\$.*|~.*\.tmp|desktop\.ini|(eh)?thumbs\.db|icon\r|__macosx|lost\+found|\$recycle\.bin|recycler|system volume information|network trash folder|temporary items|[#@]recycle|[#~]snapshot|@eadir|@recently-snapshot|@sharebin|@tmp|.*@syno(resource|eastream))$/i;

/** Reports whether a folder entry with this name is skipped. */
export function hidden(name: string): boolean {
  return name.startsWith(".") || name === "node_modules" || system.test(name);
}

/** Extensions of recordings, and of files without extractable text. The server decides about all other files. */
export const noText = new Set(
  `.png .jpg .jpeg .gif .bmp .ico .tif .tiff .webp .heic .avif .psd .ai .eps .raw
  .mp3 .wav .flac .ogg .m4a .aac .mp4 .m4v .mov .avi .mkv .webm .wmv
  .opus .oga .ogv .m4b .wma .aif .aiff .amr .caf .mka .mpg .mpeg .mpga .3gp .flv
  .xz .7z .rar .jar .war .whl .deb .rpm .apk
  .dmg .iso .img .cab .msi
  .exe .dll .so .dylib .a .o .obj .lib .class .pyc .pyo .wasm .bin .dat
  .ttf .otf .woff .woff2 .eot
  .db .sqlite .sqlite3 .mdb .parquet .arrow .npy .npz .pkl .pt .onnx .safetensors .gguf
  .pages .numbers .key .one .vsd
  .p12 .pfx .jks .der`.split(/\s+/),
);
