import { fixed } from "../format";

/** An amount without its sign, in cents, or with two significant digits if that is finer. */
export function dollars(amount: number): string {
  const size = Math.abs(amount);
  return `$${fixed(size, size >= 1e-7 ? Math.max(2, 1 - Math.floor(Math.log10(size))) : 2)}`;
}

export function signedDollars(amount: number): string {
  return `${amount < 0 ? "−" : "+"}${dollars(amount)}`;
}
