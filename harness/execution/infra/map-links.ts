/** The comment at the end of compiled code that leads to its source map. */

const MAP_LINK = /\n\/\/# sourceMappingURL=(\S+)\s*$/;

/** esbuild's options for such a comment. It extends the map that its input has. */
export const SOURCE_MAP = { sourcemap: "inline", sourcesContent: false } as const;

export const mapLinkOf = (code: string): string | undefined => MAP_LINK.exec(code)?.[1];

/** esbuild would follow the link, even to a source that has changed since the build. */
export const withoutMapLink = (code: string): string => code.replace(MAP_LINK, "\n");
