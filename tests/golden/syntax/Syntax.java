// Java's side of agreement.py, with the same input and output as syntax_tool.cc. The argument is a scratch file.

import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.URIParameter;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigTransformer;
import org.apache.kafka.common.config.provider.EnvVarConfigProvider;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.properties.MetaProperties;
import org.apache.kafka.storage.internals.log.LogConfig;

public class Syntax {
  public static void main(String[] arguments) throws Exception {
    var json = JsonMapper.builder().enable(JsonWriteFeature.ESCAPE_NON_ASCII).build();
    var lines = new BufferedReader(new InputStreamReader(System.in));
    var out = new StringBuilder();
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      Object result;
      try {
        result = evaluate(json.readValue(line, String[].class), Path.of(arguments[0]));
      } catch (Exception rejected) {
        result = null;
      }
      out.append(json.writeValueAsString(result)).append('\n');
    }
    System.out.print(out);
  }

  private static Object evaluate(String[] input, Path scratch) throws Exception {
    String text = input[1];
    return switch (input[0]) {
      case "double" -> {
        double value = (Double) typed("double", text);
        yield Double.isFinite(value) ? Long.toString(Double.doubleToLongBits(value)) : null;
      }
      case "list" -> typed("list", text);
      case "topic" -> new LogConfig(Map.of(text, input[2])).values().containsKey(text);
      case "duration" -> Duration.parse(text).isNegative() ? null : Duration.parse(text).toMillis();
      case "uuid" -> Uuid.fromString(text).toString();
      case "address" -> Utils.getHost(text).isEmpty() || Utils.getPort(text) > 65535
          ? null : List.of(Utils.getHost(text), Utils.getPort(text));
      case "provider" -> {
        var provider = new EnvVarConfigProvider(Map.of("A", "$1${env:A}"));
        provider.configure(Map.of());
        yield new ConfigTransformer(Map.of("env", provider)).transform(Map.of("key", text)).data().get("key");
      }
      case "properties" -> properties(text);
      case "meta" -> {
        var meta = new MetaProperties.Builder(properties(text)).build();
        yield List.of(meta.clusterId().get(), meta.nodeId().getAsInt());
      }
      case "jaas" -> {
        var constructor = Class.forName("org.apache.kafka.common.security.JaasConfig").getDeclaredConstructors()[0];
        constructor.setAccessible(true);
        yield entries((Configuration) constructor.newInstance("S", text));
      }
      case "jaas_file" -> entries(
          Configuration.getInstance("JavaLoginConfig", new URIParameter(Files.writeString(scratch, text).toUri())));
      case "regex" -> input[3].replaceAll(text, input[2]);
      case "ssl_rules" -> SslPrincipalMapper.fromRules(text).getName(input[2]);
      case "kerberos_rules" ->
          KerberosShortNamer.fromUnparsedRules("R", List.of(text.split(","))).shortName(KerberosName.parse(input[2]));
      default -> typed(input[0], text).toString();
    };
  }

  private static Object typed(String type, String text) {
    return ConfigDef.parseType("key", text, ConfigDef.Type.valueOf(type.toUpperCase(Locale.ROOT)));
  }

  private static Properties properties(String text) throws Exception {
    var properties = new Properties();
    properties.load(new StringReader(text));
    properties.remove("");
    return properties;
  }

  private static Object entries(Configuration configuration) {
    return Arrays.stream(configuration.getAppConfigurationEntry("S"))
        .map(entry -> List.of(entry.getLoginModuleName(), entry.getOptions()))
        .toList();
  }
}
