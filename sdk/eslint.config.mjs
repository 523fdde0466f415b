import js from "@eslint/js";
import ts from "typescript-eslint";

export default [
  { ignores: ["typescript/dist", "tests/out"] },
  js.configs.recommended,
  ...ts.configs.recommendedTypeChecked.map((it) => ({ ...it, files: ["**/*.ts", "**/*.mts"] })),
  { files: ["**/*.ts", "**/*.mts"], languageOptions: { parserOptions: { projectService: true } } },
  // The test runner awaits what `test` returns.
  { files: ["tests/*.mts"], rules: { "@typescript-eslint/no-floating-promises": "off" } },
  {
    files: ["examples/*.mjs"],
    languageOptions: { globals: { AbortSignal: false, console: false, fetch: false } },
  },
];
