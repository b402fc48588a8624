import { chain, isPromise, type MaybePromise } from "../async/promises.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { type Invalid, type SchemaIssue, safeIssues } from "./issues.ts";
import { isLarge, maxSchemaIssues, sampleOf, sampleStrides } from "./schema-sample.ts";

/**
 * The subset of Standard Schema that Quorate uses. `StandardSchemaV1` from `@standard-schema/spec` is assignable to it.
 * It is declared here to avoid a dependency for a single method.
 */
export interface Schema<Output = unknown> {
  readonly "~standard": { readonly validate: (value: unknown) => MaybePromise<SchemaResult<Output>> };
}

type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** @throws InvalidArgumentError */
export function checkedSchema<S extends Schema>(
  schema: S | undefined,
  context: { readonly op: string; readonly path: string },
): S | undefined {
  if (schema === undefined) return undefined;
  if (typeof (schema as Partial<Schema> | null)?.["~standard"]?.validate === "function") return schema;
  throw new InvalidArgumentError(
    "schema must be a Standard Schema, but it has no ~standard.validate function",
    context,
  );
}

/**
 * Validates a value, synchronously if the schema is synchronous. Never throws, because a schema's errors may quote the
 * value.
 *
 * @param count the number of the value's parts, if it is known
 */
export function validate<Value>(
  schema: Schema<Value> | undefined,
  decoded: unknown,
  count?: number,
): MaybePromise<{ readonly kind: "value"; readonly value: Value } | Invalid> {
  type Result = { readonly kind: "value"; readonly value: Value } | Invalid;
  if (schema === undefined) return { kind: "value", value: decoded as Value };
  const toResult = (result: SchemaResult<Value>): Result =>
    result.issues === undefined
      ? { kind: "value", value: result.value }
      : { kind: "invalid", reason: "schema", issues: safeIssues(result.issues, decoded) };
  try {
    const result = chain(tooManyIssues(schema, decoded, isLarge(decoded, count) ? sampleStrides : []), (invalid) =>
      invalid === undefined ? chain(schema["~standard"].validate(decoded), toResult) : invalid,
    );
    return isPromise(result) ? result.then(undefined, schemaThrew) : result;
  } catch {
    return schemaThrew();
  }
}

/**
 * Validates samples of the value. A sample may fail where the whole value would not, so only the number of its issues
 * counts.
 */
function tooManyIssues(
  schema: Schema,
  decoded: unknown,
  strides: readonly number[],
): MaybePromise<Invalid | undefined> {
  const stride = strides[0];
  if (stride === undefined) return undefined;
  const next = (): MaybePromise<Invalid | undefined> => tooManyIssues(schema, decoded, strides.slice(1));
  const checkCount = ({ issues }: SchemaResult<unknown>): MaybePromise<Invalid | undefined> => {
    const max = maxSchemaIssues();
    if ((issues?.length ?? 0) * stride <= max) return next();
    const message = `exceeds the limit of ${max} schema issues, estimated from a sample`;
    return { kind: "invalid", reason: "schema", issues: [{ message, path: [] }] };
  };
  try {
    const result = schema["~standard"].validate(sampleOf(decoded, stride));
    return isPromise(result) ? result.then(checkCount, next) : checkCount(result);
  } catch {
    return next();
  }
}

function schemaThrew(): Invalid {
  return { kind: "invalid", reason: "schema", issues: [{ message: "the schema threw an error", path: [] }] };
}
