/** Several lines, PEM (also in base64), other base64, a credential, JSON, or a line of YAML, TOML or properties. */
const dataPattern =
  /[\r\n]\s*\S|-----BEGIN|^LS0tLS1|^[\w+/=]{160,}$|^(?:M|eyJ)[\w+/=]{63,}$|^(?:digest|sasl):.*:.|^\s*[{[].*["=]|^\s*\{.*:|^\w[\w.-]*(?: *=|: )./;

/** Guesses whether a value is a document or a secret. A wrong guess must change only the text of an error. */
export function looksLikeData(value: string): boolean {
  return dataPattern.test(value);
}

/** Removes the documents and secrets among the `given` arguments from an error message. */
export function redact(message: string, given: readonly unknown[]): string {
  const forms = given
    .filter((value) => typeof value === "string")
    .filter(looksLikeData)
    .flatMap((value) => [JSON.stringify(value.trim()).slice(1, -1), value.trim()]);
  return forms.reduce((text, form) => text.replaceAll(form, "(withheld: looks like a document or secret)"), message);
}
