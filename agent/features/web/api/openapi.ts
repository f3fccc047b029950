/** Generates the OpenAPI 3.1 document from the route table. */
import { toJsonSchema } from "@valibot/to-json-schema";
import type * as v from "valibot";
import { apiPrefix, pathParameters, type RouteDefinition, routes } from "../../../api/routes.ts";
import { errorSchema } from "../../../api/schemas.ts";

const errors = {
  400: "A parameter is invalid",
  401: "The token is missing, unknown, expired or revoked",
  403: "The token's role does not allow this",
  404: "There is no such member or job",
  409: "The cluster's state does not allow this; nothing was changed unless the message says so",
  502: "The member is unreachable",
  503: "The agent has no quorum or is busy",
};

export function openApiDocument(version: string) {
  const paths = Object.entries(routes).map(([name, route]: [string, RouteDefinition]) => [
    `${apiPrefix}${route.path}`,
    { [route.method.toLowerCase()]: operationOf(name, route) },
  ]);
  return {
    openapi: "3.1.0",
    info: { title: "xenon", version, description: "Any member answers for the whole cluster." },
    security: [{ token: [] }],
    paths: Object.fromEntries(paths),
    components: {
      securitySchemes: { token: { type: "http", scheme: "bearer" } },
      schemas: { Error: jsonSchemaOf(errorSchema, "output") },
    },
  };
}

function operationOf(operationId: string, route: RouteDefinition) {
  const { properties = {}, required = [] } = jsonSchemaOf(route.input, "input");
  const inPath = pathParameters(route);
  const inUrl = (name: string) => route.method === "GET" || inPath.includes(name);
  const fields = Object.entries(properties);
  const body = {
    type: "object",
    properties: Object.fromEntries(fields.filter(([name]) => !inUrl(name))),
    required: required.filter((name) => !inUrl(name)),
    additionalProperties: false,
  };
  const json = (schema: unknown) => ({ "application/json": { schema } });
  const result = jsonSchemaOf(route.result, "output");
  const error = json({ $ref: "#/components/schemas/Error" });
  return {
    operationId,
    summary: route.summary,
    description: `Needs the ${route.role} role.`,
    parameters: fields.filter(([name]) => inUrl(name)).map(([name, schema]) => {
      return {
        name,
        in: inPath.includes(name) ? "path" : "query",
        required: required.includes(name),
        schema,
      };
    }),
    ...route.method === "POST" &&
      { requestBody: { required: body.required.length > 0, content: json(body) } },
    responses: {
      200: route.stream
        ? {
          description: 'Events named "cluster"; the schema describes their data',
          content: { "text/event-stream": { schema: result } },
        }
        : { description: "Success", content: json(result) },
      ...Object.fromEntries(
        Object.entries(errors).map((
          [status, description],
        ) => [status, { description, content: error }]),
      ),
    },
  };
}

function jsonSchemaOf(schema: v.GenericSchema, typeMode: "input" | "output") {
  // Every JSON number is finite, and "readonly" exists only in TypeScript.
  const ignoreActions = ["finite", "readonly"];
  const { $schema: _dialect, ...converted } = toJsonSchema(schema, {
    target: "draft-2020-12",
    typeMode,
    ignoreActions,
  });
  return converted;
}
