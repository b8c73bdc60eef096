/** Keeps passwords out of messages and stored results. */

/** The password part of a URL. */
const PASSWORD = /(:\/\/[^:@/,\s]*):[^@,\s]*@/g;

export function withoutPasswords(text: string): string {
  return text.replaceAll(PASSWORD, "$1:***@");
}
