// A QR code encoder (ISO/IEC 18004). Uses byte mode and error correction level L, which is enough
// for scanning from a screen.

// Indexed by QR version: error correction bytes per block, and the number of blocks.
const EACH = [0, 7, 10, 15, 20, 26, 18, 20, 24, 30, 18, 20, 24, 26, 30, 22, 24, 28, 30, 28, 28, 28, 28, 30, 30, 26];
const BLOCKS = [0, 1, 1, 1, 1, 1, 2, 2, 2, 2, 4, 4, 4, 4, 4, 6, 6, 6, 6, 7, 8, 8, 9, 9, 10, 12];

const EXP = new Uint8Array(512), LOG = new Uint8Array(256);
for (let i = 0, x = 1; i < 255; ++i) {
  EXP[i] = EXP[i + 255] = x;
  LOG[x] = i;
  x = (x << 1) ^ (x & 128 ? 0x11d : 0);
}
const times = (a, b) => (a && b ? EXP[LOG[a] + LOG[b]] : 0);

/** Returns the centre coordinates of the alignment patterns along one axis. */
function centres(version) {
  if (version === 1) return [];
  const count = Math.floor(version / 7) + 2, last = version * 4 + 10;
  const step = Math.ceil((last - 6) / (count - 1) / 2) * 2;
  return [6, ...Array.from({length: count - 1}, (_, i) => last - (count - 2 - i) * step)];
}

/** Returns the number of modules available for codewords, including the remainder bits. */
function room(version) {
  const size = version * 4 + 17, small = centres(version).length;
  let taken = 3 * 64 + 2 * 15 + 1 + 2 * (size - 16);
  if (small) taken += (small * small - 3) * 25 - (small - 2) * 2 * 5;
  if (version >= 7) taken += 36;
  return size * size - taken;
}

function correction(data, length) {
  let generator = [1];
  for (let i = 0; i < length; ++i) {
    const next = [...generator, 0];
    generator.forEach((factor, at) => { next[at + 1] ^= times(factor, EXP[i]); });
    generator = next;
  }
  const rest = new Uint8Array(data.length + length);
  rest.set(data);
  for (let i = 0; i < data.length; ++i) {
    const lead = rest[i];
    if (lead) generator.forEach((factor, at) => { rest[i + at] ^= times(factor, lead); });
  }
  return rest.slice(data.length);
}

function codewords(bytes, version, total) {
  const bits = [];
  const push = (value, count) => { for (let i = count - 1; i >= 0; --i) bits.push((value >> i) & 1); };
  push(4, 4);
  push(bytes.length, version < 10 ? 8 : 16);
  bytes.forEach((byte) => push(byte, 8));
  push(0, Math.min(4, total * 8 - bits.length));
  push(0, (8 - (bits.length % 8)) % 8);
  const first = bits.length / 8;
  return Uint8Array.from({length: total}, (_, i) =>
    i < first ? parseInt(bits.slice(i * 8, i * 8 + 8).join(""), 2) : (i - first) % 2 ? 0x11 : 0xec);
}

/**
 * Splits the data into blocks, shorter ones first. Returns their interleaved bytes, followed by
 * their interleaved error correction bytes.
 */
function interleaved(data, version, all) {
  const blocks = BLOCKS[version], short = Math.floor(all / blocks) - EACH[version], long = all % blocks;
  const parts = [];
  for (let i = 0, at = 0; i < blocks; ++i) {
    const size = short + (i >= blocks - long ? 1 : 0);
    const part = data.slice(at, at += size);
    parts.push({part, fix: correction(part, EACH[version])});
  }
  const out = [];
  for (let i = 0; i <= short; ++i) for (const {part} of parts) if (i < part.length) out.push(part[i]);
  for (let i = 0; i < EACH[version]; ++i) for (const {fix} of parts) out.push(fix[i]);
  return out;
}

const MASKS = [(x, y) => (x + y) % 2, (x, y) => y % 2, (x) => x % 3, (x, y) => (x + y) % 3,
  (x, y) => (Math.floor(x / 3) + Math.floor(y / 2)) % 2, (x, y) => ((x * y) % 2) + ((x * y) % 3),
  (x, y) => (((x * y) % 2) + ((x * y) % 3)) % 2, (x, y) => (((x + y) % 2) + ((x * y) % 3)) % 2];

/**
 * Scores a masked grid; lower is easier to scan. Penalizes long runs, 2×2 blocks, finder-like
 * patterns and an imbalance of dark and light.
 */
function penalty(grid) {
  const size = grid.length;
  let sum = 0, dark = 0;
  for (const line of [(a, b) => grid[a][b], (a, b) => grid[b][a]]) {
    for (let a = 0; a < size; ++a) {
      let text = "";
      for (let b = 0; b < size; ++b) text += line(a, b) ? "1" : "0";
      for (const run of text.match(/0+|1+/g)) if (run.length >= 5) sum += run.length - 2;
      for (const look of ["10111010000", "00001011101"])
        for (let at = text.indexOf(look); at >= 0; at = text.indexOf(look, at + 1)) sum += 40;
    }
  }
  for (let y = 0; y < size; ++y) {
    for (let x = 0; x < size; ++x) {
      dark += grid[y][x];
      if (x && y && new Set([grid[y][x], grid[y - 1][x], grid[y][x - 1], grid[y - 1][x - 1]]).size === 1) sum += 3;
    }
  }
  return sum + Math.floor(Math.abs((dark * 20) / (size * size) - 10)) * 10;
}

function remainder(value, divisor, bits) {
  let rest = value;
  for (let i = 0; i < bits; ++i) rest = (rest << 1) ^ (rest >> (bits - 1) ? divisor : 0);
  return rest;
}

/** Returns the QR code as rows of 0 and 1, or null if the text is too long. */
export function qr(text) {
  const bytes = [...new TextEncoder().encode(text)];
  let version = 1, all = 0, total = 0;
  for (; version < EACH.length; ++version) {
    all = Math.floor(room(version) / 8);
    total = all - EACH[version] * BLOCKS[version];
    if (bytes.length + (version < 10 ? 2 : 3) <= total) break;
  }
  if (version === EACH.length) return null;
  const size = version * 4 + 17;
  const grid = Array.from({length: size}, () => new Array(size).fill(0)), fixed = grid.map((row) => row.slice());
  const set = (x, y, dark) => {
    if (x < 0 || y < 0 || x >= size || y >= size) return;
    grid[y][x] = dark ? 1 : 0;
    fixed[y][x] = 1;
  };
  for (let i = 0; i < size; ++i) { set(6, i, i % 2 === 0); set(i, 6, i % 2 === 0); }
  for (const [cx, cy] of [[3, 3], [size - 4, 3], [3, size - 4]])
    for (let dy = -4; dy <= 4; ++dy)
      for (let dx = -4; dx <= 4; ++dx) {
        const far = Math.max(Math.abs(dx), Math.abs(dy));
        set(cx + dx, cy + dy, far !== 2 && far !== 4);
      }
  const middles = centres(version), end = middles.length - 1;
  middles.forEach((cy, i) => middles.forEach((cx, j) => {
    if ((i === 0 && (j === 0 || j === end)) || (i === end && j === 0)) return;
    for (let dy = -2; dy <= 2; ++dy) for (let dx = -2; dx <= 2; ++dx) set(cx + dx, cy + dy, Math.max(Math.abs(dx), Math.abs(dy)) !== 1);
  }));
  if (version >= 7) {
    const bits = (version << 12) | remainder(version, 0x1f25, 12);
    for (let i = 0; i < 18; ++i) {
      const a = size - 11 + (i % 3), b = Math.floor(i / 3);
      set(a, b, (bits >> i) & 1);
      set(b, a, (bits >> i) & 1);
    }
  }
  const format = (mask) => {
    const data = 8 | mask;  // Error correction level L is encoded as 01.
    const bits = ((data << 10) | remainder(data, 0x537, 10)) ^ 0x5412;
    const bit = (i) => (bits >> i) & 1;
    for (let i = 0; i <= 5; ++i) set(8, i, bit(i));
    set(8, 7, bit(6)); set(8, 8, bit(7)); set(7, 8, bit(8));
    for (let i = 9; i < 15; ++i) set(14 - i, 8, bit(i));
    for (let i = 0; i < 8; ++i) set(size - 1 - i, 8, bit(i));
    for (let i = 8; i < 15; ++i) set(8, size - 15 + i, bit(i));
    set(8, size - 8, 1);
  };
  format(0);
  const words = interleaved(codewords(bytes, version, total), version, all);
  let at = 0;
  for (let right = size - 1; right >= 1; right -= 2) {
    if (right === 6) right = 5;
    for (let step = 0; step < size; ++step)
      for (let j = 0; j < 2; ++j) {
        const x = right - j, y = ((right + 1) & 2) === 0 ? size - 1 - step : step;
        if (fixed[y][x]) continue;
        if (at < words.length * 8) grid[y][x] = (words[at >> 3] >> (7 - (at & 7))) & 1;
        ++at;
      }
  }
  const turn = (mask) => {
    for (let y = 0; y < size; ++y) for (let x = 0; x < size; ++x) if (!fixed[y][x] && MASKS[mask](x, y) === 0) grid[y][x] ^= 1;
    format(mask);
  };
  let best = 0, least = Infinity;
  for (let mask = 0; mask < 8; ++mask) {
    turn(mask);
    const its = penalty(grid);
    if (its < least) { least = its; best = mask; }
    turn(mask);
  }
  turn(best);
  return grid;
}
