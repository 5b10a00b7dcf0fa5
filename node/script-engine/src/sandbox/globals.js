// Adds the standard helpers that QuickJS lacks, and makes those throw that would need a clock, randomness or a locale.
() => {
  function refuse(reason) {
    throw new Error(reason);
  }

  Math.random = () => refuse("a script has no randomness");

  const refuseClock = () => refuse("a script has no clock: write the date, or get it from a tool");
  Date.now = refuseClock;
  globalThis.Date = new Proxy(Date, {
    apply: refuseClock,
    construct: (target, args, newTarget) => (args.length ? Reflect.construct(target, args, newTarget) : refuseClock()),
  });
  Date.prototype.constructor = Date;

  // QuickJS would ignore the locale and its options, and give another text or order than the script has asked for.
  const refuseIntl = (name) => refuse(`a script has no Intl, so ${name} cannot follow a locale or its options`);
  for (const name of ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]) {
    Date.prototype[name] = () => refuseIntl(name);
  }
  const { localeCompare } = String.prototype;
  String.prototype.localeCompare = function (other, _locale, options) {
    return options ? refuseIntl("localeCompare") : localeCompare.call(this, other);
  };
  Number.prototype.toLocaleString = function (_locale, options) {
    return options ? refuseIntl("toLocaleString") : this.toString();
  };

  // Long ids are BigInts, and `(a, b) => a.id - b.id` is how everyone sorts by them.
  for (const name of ["sort", "toSorted"]) {
    const sort = Array.prototype[name];
    Array.prototype[name] = function (compare) {
      return sort.call(this, compare && ((one, other) => Number(compare(one, other))));
    };
  }

  const toBytes = (binary) => Uint8Array.from(binary, (character) => character.charCodeAt(0));
  const toBinary = (bytes) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");

  globalThis.btoa = (value) => {
    const text = String(value);
    if (/[\u0100-\uffff]/.test(text)) {
      refuse("btoa takes only Latin-1: use new TextEncoder().encode(text).toBase64()");
    }
    return toBytes(text).toBase64();
  };
  globalThis.atob = (text) => toBinary(Uint8Array.fromBase64(String(text)));

  globalThis.TextEncoder = class TextEncoder {
    encode(text = "") {
      return toBytes(unescape(encodeURIComponent(String(text).toWellFormed())));
    }
  };

  globalThis.TextDecoder = class TextDecoder {
    constructor(encoding = "utf-8") {
      if (!/^utf-?8$/i.test(encoding)) {
        refuse("a script can decode only UTF-8");
      }
    }

    decode(bytes = []) {
      return decodeURIComponent(escape(toBinary(new Uint8Array(bytes))));
    }
  };
};
