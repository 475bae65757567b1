"""Plan files: YAML in, a checked plan out, with line and column for every error."""
