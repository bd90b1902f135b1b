// Decodes the column container: a header followed by independently deflated columns. `columns.rs`
// writes the container and documents its format.

/** Decodes base64 text to bytes. */
export function decodeBase64(text) {
  const trimmed = text.trim();
  if (typeof Uint8Array.fromBase64 === "function") return Uint8Array.fromBase64(trimmed);
  const binary = atob(trimmed);
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < bytes.length; index += 1) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/** Decompresses raw DEFLATE data. */
export async function inflate(bytes) {
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate-raw"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

/** Decompresses all columns of a container. Returns its `header` and accessors for the columns. */
export async function openContainer(bytes) {
  const length = new DataView(bytes.buffer, bytes.byteOffset, 4).getUint32(0, true);
  const header = JSON.parse(new TextDecoder().decode(await inflate(bytes.subarray(4, 4 + length))));
  const body = bytes.subarray(4 + length);
  const names = Object.keys(header.columns);
  const inflated = await Promise.all(names.map((name) => {
    const { offset, bytes: size } = header.columns[name];
    return inflate(body.subarray(offset, offset + size));
  }));
  const raw = new Map(names.map((name, index) => [name, inflated[index]]));
  return {
    header,
    /**
     * Returns an integer column as a typed array, with `offset` added to each value. In an unsigned
     * array, -1 wraps around to the largest value. A missing column is empty.
     */
    numbers(name, Type, offset = 0) {
      const entry = header.columns[name];
      if (!entry) return new Type(0);
      const numbers = decodeNumbers(raw.get(name), entry, offset);
      return Type === Float64Array ? numbers : new Type(numbers);
    },
    /** Returns a string column as a function from index to string. */
    strings(name) {
      const utf8 = raw.get(name) ?? new Uint8Array(0);
      const offsets = prefixSums(this.numbers(`${name}.length`, Uint32Array));
      const decoder = new TextDecoder();
      return (index) => decoder.decode(utf8.subarray(offsets[index], offsets[index + 1]));
    },
  };
}

/** Returns the start offset of each of a sequence of parts, followed by their total length. */
export function prefixSums(lengths) {
  const total = new Uint32Array(lengths.length + 1);
  for (let index = 0; index < lengths.length; index += 1) total[index + 1] = total[index] + lengths[index];
  return total;
}

// Values have up to 53 bits, so the high bits are added by multiplication instead of 32-bit shifts.
// The result is always a Float64Array, because a polymorphic loop is several times slower.
function decodeNumbers(bytes, { coding, count }, offset) {
  const out = new Float64Array(count);
  const delta = coding === "delta";
  let position = 0;
  let previous = 0;
  for (let index = 0; index < count; index += 1) {
    let byte = bytes[position++];
    let number = byte & 0x7f;
    if (byte > 0x7f) {
      byte = bytes[position++];
      number |= (byte & 0x7f) << 7;
      if (byte > 0x7f) {
        byte = bytes[position++];
        number |= (byte & 0x7f) << 14;
        let scale = 2097152;
        while (byte > 0x7f) {
          byte = bytes[position++];
          number += (byte & 0x7f) * scale;
          scale *= 128;
        }
      }
    }
    if (delta) {
      number = previous + (number % 2 === 0 ? number / 2 : -(number + 1) / 2);
      previous = number;
    }
    out[index] = number + offset;
  }
  return out;
}
