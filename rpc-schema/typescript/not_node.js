// Replaces node.js in bundles for browsers. With `false` in package.json, bundlers would add helpers for CommonJS.
export {};
