const pemOrBase64 = /-----BEGIN|^LS0tLS1|^[\w+/=]{160,}$|^(?:M|eyJ)[\w+/=]{63,}$/;
const credential = /^(?:digest|sasl):.*:./;
const severalLines = /[\r\n]\s*\S/;
const json = /^\s*[{[].*["=]|^\s*\{.*:/;
/** A line of YAML, TOML or properties. */
const keyAndValue = /^\w[\w.-]*(?: *=|: )./;

/** Guesses whether a value is a document or a secret. A wrong guess must change only the text of an error. */
export function looksLikeData(value: string): boolean {
  return [pemOrBase64, credential, severalLines, json, keyAndValue].some((pattern) => pattern.test(value));
}

/** Removes the documents and secrets among the `given` arguments from an error message. */
export function redact(message: string, given: readonly unknown[]): string {
  const forms = given
    .filter((value) => typeof value === "string")
    .filter(looksLikeData)
    .flatMap((value) => [JSON.stringify(value.trim()).slice(1, -1), value.trim()]);
  return forms.reduce((text, form) => text.replaceAll(form, "(withheld: looks like a document or secret)"), message);
}
