// Finds the daemon of a local home.

import { readFile, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";

import { FolkloreError } from "./errors.js";

const LOOPBACK_ADDRESS = /^(127(\.\d{1,3}){3}|\[::1\]):\d{1,5}$/;

export interface Endpoint {
  url: string;
  token: string;
}

/** The contents of `daemon.json`. */
interface Notice {
  http: string;
  token: string;
  directory?: string;
}

export function defaultHome(): string {
  const { FOLKLORE_DATA, XDG_DATA_HOME, LOCALAPPDATA } = process.env;
  const windowsData = process.platform === "win32" ? LOCALAPPDATA : undefined;
  return FOLKLORE_DATA || join(XDG_DATA_HOME || windowsData || join(homedir(), ".local/share"), "folklore");
}

/** The daemon's address and token, which change at every start. */
export async function findDaemon(home: string): Promise<Endpoint> {
  const absent = `no daemon runs for ${home}: start one with \`folklore up --detach\``;
  try {
    const notice = JSON.parse(await readFile(join(home, "daemon.json"), "utf8")) as Notice;
    // A copy of a live home has the address and token of the original's daemon.
    const isOwn = !notice.directory || notice.directory === (await identity(home));
    // This token grants full control, so it must not leave the machine whatever the file says.
    if (isOwn && LOOPBACK_ADDRESS.test(notice.http)) {
      return { url: `http://${notice.http}`, token: notice.token };
    }
  } catch (error) {
    throw new FolkloreError("unavailable", absent, { cause: error });
  }
  throw new FolkloreError("unavailable", absent);
}

/** As the daemon writes it. */
async function identity(directory: string): Promise<string> {
  const { dev, ino } = await stat(directory, { bigint: true });
  return `${process.platform === "win32" ? BigInt.asUintN(32, dev) : dev}:${ino}`;
}
