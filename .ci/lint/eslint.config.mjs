import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.ts", "**/*.tsx"] })),
  { files: ["**/static/**"], languageOptions: { globals: globals.browser } },
  // Tests run in Node.js and pass functions to the browser.
  { ignores: ["**/static/**"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
