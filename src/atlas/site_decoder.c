/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the decoder page, a form whose script sends bytes to the broker. Without JavaScript,
 * the page points to `esk kafka decode`. */
#include "atlas/site_private.h"

void eski_site_decoder(struct esk_atlas_sink *sink) {
    eski_site_head(sink, "Decode Kafka bytes", "decode.js", true);
    esk_atlas_text(
        sink, "<main>\n<h1>Decode Kafka bytes</h1>\n<p>Paste a request with its "
              "size in front, as it goes over the wire, in hex or base64; several may follow each "
              "other. Hex may have any separators, be an array of C, or a dump of xxd, hexdump, "
              "tcpdump or Wireshark. Data that does not identify itself (a response, a record) "
              "needs a name and a version, here or in a first line such as <code># FetchResponse "
              "v12</code>. Bytes that you copy from this reference have that line. A pcap capture "
              "in base64 works, "
              "too.</p>\n<noscript><p>This page needs its script; <code>esk kafka decode</code> "
              "does the same in a terminal.</p></noscript>\n<form id=\"decode\" hidden>\n<p><label "
              "for=\"bytes\">Bytes</label><br>\n<textarea id=\"bytes\" name=\"bytes\" rows=\"8\" "
              "spellcheck=\"false\" required></textarea></p>\n<p><label>Form <select "
              "name=\"form\"><option>hex</option><option>base64</option></select></"
              "label>\n<label>Kind <select name=\"type\"><option value=\"\">says so "
              "itself</option><option>request</option><option>response</option><option>data</"
              "option></select></label>\n<label>Name <input name=\"name\" autocomplete=\"off\">"
              "</label>\n<label>Version <input name=\"version\" "
              "inputmode=\"numeric\" size=\"3\" autocomplete=\"off\"></label>\n<label>Key, if the "
              "broker asks for one <input name=\"key\" type=\"password\" "
              "autocomplete=\"off\"></label>\n<button>Decode</button></p>\n</form>\n<section "
              "id=\"result\" aria-live=\"polite\"></section>\n</main>\n</body>\n</html>\n");
}
