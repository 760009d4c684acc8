function e(e){return e.replace(/[\0- \x7f%?#"<>\\^{|}`]/g,e=>`%${e.charCodeAt(0).toString(16).toUpperCase().padStart(2,`0`)}`)}function t(e,t){return`${(e.split(`://`).slice(1).join(`://`)||e).replace(/[^A-Za-z0-9._]+/g,`-`).slice(-80).replace(/^[-._]+|[-._]+$/g,``)||`doc`}-${t.slice(0,8)}`}var n=/^(.+~|#.+#|.+\.(bak|wbk)|~\$.*|~.*\.tmp|desktop\.ini|(eh)?thumbs\.db|icon\r|__macosx|lost\+found|\$recycle\.bin|recycler|system volume information|network trash folder|temporary items|[#@]recycle|[#~]snapshot|@eadir|@recently-snapshot|@sharebin|@tmp|.*@syno(resource|eastream))$/i;function r(e){return e.startsWith(`.`)||e===`node_modules`||n.test(e)}var i=new Set(`.png .jpg .jpeg .gif .bmp .ico .tif .tiff .webp .heic .avif .psd .ai .eps .raw
  .mp3 .wav .flac .ogg .m4a .aac .mp4 .m4v .mov .avi .mkv .webm .wmv
  .opus .oga .ogv .m4b .wma .aif .aiff .amr .caf .mka .mpg .mpeg .mpga .3gp .flv
  .xz .7z .rar .jar .war .whl .deb .rpm .apk
  .dmg .iso .img .cab .msi
  .exe .dll .so .dylib .a .o .obj .lib .class .pyc .pyo .wasm .bin .dat
  .ttf .otf .woff .woff2 .eot
  .db .sqlite .sqlite3 .mdb .parquet .arrow .npy .npz .pkl .pt .onnx .safetensors .gguf
  .pages .numbers .key .one .vsd
  .p12 .pfx .jks .der`.split(/\s+/));export{i,r as n,t as r,e as t};