// ESLint's rules for the adapters and their tests. scripts/lint installs the modules that this file needs.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [js.configs.recommended, {
  languageOptions: {globals: globals.nodeBuiltin},
  rules: {"eqeqeq": "error", "max-len": ["error", 140], "no-shadow": "error", "no-var": "error", "prefer-const": "error"},
}];
