// Carries values between a script and JavaScript's tools without changing them.

const DECIMAL = /^-?(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i;

/** Throws a `RangeError` for a number that JavaScript would change, such as an id of 19 digits. */
export function parseArguments(json: string): Record<string, unknown> {
  const exact = (_key: string, value: unknown, { source = "" }: { source?: string } = {}) => {
    if (typeof value === "number" && magnitude(source) !== magnitude(String(value))) {
      throw new RangeError(`the number ${source} would become ${value}`);
    }
    return value;
  };
  return JSON.parse(json, exact) as Record<string, unknown>;
}

/** The same text for all ways to write a number, such as 1.50 and 15e-1. */
function magnitude(number: string): string {
  const [, whole, fraction = "", exponent = "0"] = DECIMAL.exec(number) ?? [];
  if (whole === undefined) {
    return number;
  }
  const digits = (whole + fraction).replace(/^0+/, "");
  const significant = digits.replace(/0+$/, "");
  return significant && `${significant}e${Number(exponent) - fraction.length + digits.length - significant.length}`;
}

/** A tool's result for a script: a string as it is, and any other value as JSON that loses nothing. */
export function resultText(value: unknown): string {
  return typeof value === "string" ? value : (JSON.stringify(value, losslessReplacer()) ?? "");
}

function losslessReplacer(): (this: unknown, key: string, value: unknown) => unknown {
  // The objects above the current value, each with what stands for it in the JSON.
  const path: { value: object; written: unknown }[] = [];
  return function (_key, value) {
    while (path.length > 0 && path.at(-1)?.written !== this) {
      path.pop();
    }
    if (typeof value === "bigint") {
      return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(String(value));
    }
    if (typeof value === "number" && !Number.isFinite(value)) {
      // As `null`, it would be zero in a script's arithmetic.
      return String(value);
    }
    if (typeof value !== "object" || value === null) {
      return value;
    }
    if (path.some((parent) => parent.value === value)) {
      return "[circular]";
    }
    const written = withVisibleContent(value);
    path.push({ value, written });
    return written;
  };
}

/** `JSON.stringify` would write each of these as `{}`. */
function withVisibleContent(value: object): unknown {
  if (value instanceof Map) {
    return Object.fromEntries(value.entries().map(([key, item]) => [resultText(key), item]));
  }
  if (value instanceof Set) {
    return [...value];
  }
  return Error.isError(value) || value instanceof RegExp ? String(value) : value;
}
