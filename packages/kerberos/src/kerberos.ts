import type { Auth, SaslConversation, SaslTarget } from "@quorate/core";
import { messageOf } from "@quorate/core/internal";
import { loadBinding } from "./binding.ts";
import { enqueueCall } from "./call-queue.ts";
import { authFailed, gssapiConversation } from "./conversation.ts";
import { keytabAdvice } from "./keytab.ts";
import { checkKerberosOptions, type KerberosOptions, serviceNameOf } from "./options.ts";

/** MIT Kerberos' messages for a client principal without usable credentials. The binding's errors have no code. */
const wrongClient =
  /Client .*not found in Kerberos database|Can't find client principal|does not match desired name|No Kerberos credentials available|no suitable keys|Preauthentication failed|Password incorrect/;

/**
 * A Kerberos identity for the `auth` option of `connect()`. The credentials come from the process's ticket cache
 * (`KRB5CCNAME`) or client keytab (`KRB5_CLIENT_KTNAME`). With a keytab, expired tickets are replaced automatically.
 *
 * If the principal has no credentials and never had any, `connect()` rejects immediately. Otherwise the client logs a
 * failure to get a ticket, and retries.
 *
 * With a keytab, a reconnect after half of a ticket's life first contacts the KDC. A KDC that rejects the connection
 * causes no delay, but one that does not respond can outlast the session timeout. Open connections are not affected.
 *
 * The wait for a silent KDC cannot be shortened or cancelled, and also delays the process's other Kerberos logins and
 * its exit. Each attempt times out meanwhile, and the client retries.
 *
 * A KDC that is down, or does not know a server's principal, causes no failure while the cache has a valid ticket for
 * that server. A server that rejects the ticket, or has no SASL, closes the client with `AUTH_FAILED`, unless another
 * server resumes the session.
 *
 * The file krb5.conf determines the realm, and whether the host name is canonicalized through DNS.
 *
 * @throws InvalidArgumentError; UnsupportedError if the npm package `kerberos` cannot be loaded
 */
export function kerberos(options: KerberosOptions = {}): Auth {
  checkKerberosOptions(options);
  const { principal, service, host } = options;
  const binding = loadBinding();
  const contextOptions = { mechOID: binding.GSS_MECH_OID_KRB5, ...(principal !== undefined && { principal }) };
  const client = principal ?? "the default principal";
  let hadTicket = false;

  async function start({ server, signal }: SaslTarget): Promise<SaslConversation> {
    const name = serviceNameOf({ service, host }, server);
    try {
      const context = await enqueueCall(signal, () => binding.initializeClient(name, contextOptions));
      const firstToken = await enqueueCall(signal, () => context.step(""));
      hadTicket = true;
      return {
        // The binding knows the name only when the context is complete.
        get identity() {
          return context.username || client;
        },
        run: gssapiConversation(context, firstToken, signal),
      };
    } catch (cause) {
      const problem = messageOf(cause);
      const lacksCredentials = wrongClient.test(problem);
      const advice = lacksCredentials || /expired/i.test(problem) ? `; ${await keytabAdvice()}` : "";
      const reason = `${client} cannot get a Kerberos ticket for ${name.replace("@", "/")}: ${problem}${advice}`;
      // Credentials that worked before may be missing only while they are being replaced.
      throw !hadTicket && lacksCredentials ? authFailed(reason, cause) : new Error(reason, { cause });
    }
  }

  return { scheme: "sasl", mechanism: { name: "Kerberos", start } };
}
