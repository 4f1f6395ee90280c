import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { files: ["**/static/**"], languageOptions: { globals: globals.browser } },
  // Tests run in Node.js and pass functions to the browser.
  { ignores: ["**/static/**"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
