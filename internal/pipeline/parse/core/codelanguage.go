package core

// LanguageOfExtension returns the programming language of a file extension, or "" if there is none.
func LanguageOfExtension(ext string) string {
	switch ext {
	case ".go", ".rs", ".swift", ".dart", ".zig", ".nim", ".lua", ".java", ".scala", ".groovy", ".php", ".sql",
		".css", ".scss", ".less", ".vue", ".svelte", ".proto", ".graphql", ".r", ".m":
		return ext[1:]
	case ".c", ".h":
		return "c"
	case ".cc", ".cpp", ".cxx", ".hpp", ".hh":
		return "cpp"
	case ".cs":
		return "csharp"
	case ".py", ".pyi":
		return "python"
	case ".rb":
		return "ruby"
	case ".js", ".mjs", ".cjs", ".jsx":
		return "javascript"
	case ".ts", ".tsx", ".mts":
		return "typescript"
	case ".kt", ".kts":
		return "kotlin"
	case ".sh", ".bash", ".zsh", ".fish", ".ps1":
		return "shell"
	case ".pl", ".pm":
		return "perl"
	case ".ex", ".exs":
		return "elixir"
	case ".erl", ".hrl":
		return "erlang"
	case ".hs":
		return "haskell"
	case ".ml", ".mli":
		return "ocaml"
	case ".clj", ".cljs":
		return "clojure"
	case ".jl":
		return "julia"
	case ".yaml", ".yml":
		return "yaml"
	case ".toml", ".ini", ".conf", ".cfg", ".properties", ".env":
		return "configuration"
	case ".tf", ".hcl":
		return "hcl"
	case ".mk", ".cmake", ".gradle", ".bat", ".cmd", ".asm", ".s", ".vim", ".el", ".lisp", ".scm", ".f90",
		".pas", ".vb":
		return "source"
	}
	return ""
}
