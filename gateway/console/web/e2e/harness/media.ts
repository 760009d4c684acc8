import { crc32, deflateSync } from "node:zlib";

/** Builds a PNG of a bar chart: blue bars on white, with heights between 0 and 1. */
export function buildChart(width: number, height: number, bars: number[]): Buffer {
  const rowBytes = 1 + 3 * width; // each row starts with its filter, 0 for none
  const pixels = Buffer.alloc(height * rowBytes, 0xff);
  const slot = width / bars.length;
  for (let y = 0; y < height; y++) {
    pixels[y * rowBytes] = 0;
    for (const [i, bar] of bars.entries()) {
      const at = (x: number): number => y * rowBytes + 1 + 3 * Math.round(x);
      if (height - y <= bar * height) pixels.fill("1c7ed6", at((i + 0.2) * slot), at((i + 0.8) * slot), "hex");
    }
  }

  const uint32 = (n: number): Buffer => Buffer.from(n.toString(16).padStart(8, "0"), "hex");
  const chunk = (type: string, data: Buffer): Buffer => {
    const body = Buffer.concat([Buffer.from(type), data]);
    return Buffer.concat([uint32(data.length), body, uint32(crc32(body))]);
  };
  const rgb8 = Buffer.from([8, 2, 0, 0, 0]);
  return Buffer.concat([
    Buffer.from("89504e470d0a1a0a", "hex"),
    chunk("IHDR", Buffer.concat([uint32(width), uint32(height), rgb8])),
    chunk("IDAT", deflateSync(pixels)),
    chunk("IEND", Buffer.alloc(0)),
  ]);
}

/** Builds a WAV file of a tone, in 16-bit mono. */
export function buildTone(seconds: number, sampleRate = 16_000): Buffer {
  const samples = Int16Array.from({ length: seconds * sampleRate }, (_, i) => 8000 * Math.sin((2000 * i) / sampleRate));
  const header = Buffer.from("RIFF____WAVEfmt ____________________data____");
  header.writeUInt32LE(36 + samples.byteLength, 4);
  header.writeUInt32LE(16, 16); // the size of the format chunk
  header.writeUInt16LE(1, 20); // PCM
  header.writeUInt16LE(1, 22); // channels
  header.writeUInt32LE(sampleRate, 24);
  header.writeUInt32LE(2 * sampleRate, 28); // bytes per second
  header.writeUInt16LE(2, 32); // bytes per sample
  header.writeUInt16LE(16, 34); // bits per sample
  header.writeUInt32LE(samples.byteLength, 40);
  return Buffer.concat([header, Buffer.from(samples.buffer)]);
}
