import { ApiError, call } from "../api/client";
import { endSession, session, signedOutReason } from "../api/session";
import { href, redirectFrom } from "../router";
import { Store } from "../store";

const LANDING_TIMEOUT_MS = 10_000;

export const signingIn = new Store(false);

/** Exchanges the code in the URL, if any, for a session, and removes the code from the address bar. */
export async function redeemLink(): Promise<void> {
  const code = /^#login=(\w*)/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, "", "#/");
  signingIn.set(true);
  try {
    session.set(await call("ui/login", {}, { token: code }));
    if (await isFleet()) redirectFrom("", href("projects"));
  } catch (error) {
    signedOutReason.set(
      error instanceof ApiError ? "This link has expired or was already used." : "The daemon did not answer.",
    );
  }
  signingIn.set(false);
}

/** A failure here must not undo the login. */
function isFleet(): Promise<boolean> {
  return call("handbooks", {}, { signal: AbortSignal.timeout(LANDING_TIMEOUT_MS) }).then(
    ({ fleet }) => fleet,
    () => false,
  );
}

export function signOut(): void {
  // The browser forgets the session even if the daemon cannot be told.
  call("ui/logout", {}).catch(() => undefined);
  endSession("You have signed out.");
}
